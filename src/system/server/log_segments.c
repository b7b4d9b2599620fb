#include "system/server/log_segments.h"

#include "base/err.h"
#include "base/memory.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static int
refuse(char why[LOG_LOAD_WHY], const struct log_disk_file *file,
       const char *text)
{
    char name[LOG_DISK_NAME_ROOM];

    log_disk_name(file->id, name);
    (void)snprintf(why, LOG_LOAD_WHY, "%s: %s", name, text);
    return ERR_SYNTAX;
}

void
log_segments_read(const struct log_disk *disk, struct segment *segment,
                  struct bytes part)
{
    if (log_disk_read(disk, part) != ERR_OK)
        atomic_store(&segment->is_unread, true);
}

/* Head and end are looked at first: not to meet a page there that the disk
 * can't give. */
static void
read_ends(const struct log_disk *disk, struct segment *segment)
{
    struct bytes file = segment->file;
    size_t head = min_u64(file.size, LOG_HEAD_BYTES);
    size_t last = min_u64(file.size, LOG_FOOTER_BYTES);

    if (file.size == 0) return;
    log_segments_read(disk, segment, bytes_of(file.data, head));
    log_segments_read(disk, segment,
                      bytes_of(file.data + file.size - last, last));
}

void
log_segments_unmap(struct segment *segment)
{
    if (segment->file.data != NULL) log_disk_unmap(segment->file);
    segment->file.data = segment->bytes.data = NULL;
}

void
log_segments_put_aside(struct log_load *load, uint32_t at)
{
    if (at < MAPPED_MOST) {
        log_disk_release(load->disk, load->segments[at].file);
    } else {
        log_segments_unmap(&load->segments[at]);
    }
}

bool
log_segments_map_again(struct log_load *load, uint32_t at)
{
    struct segment *segment = &load->segments[at];
    struct bytes file;

    lock_take(&load->map_lock);
    if (segment->file.data == NULL && segment->file.size > 0) {
        if (log_disk_map_first(load->disk, &load->files[at], segment->file.size,
                               &file) == ERR_OK) {
            segment->file.data = segment->bytes.data = file.data;
            read_ends(load->disk, segment);
        } else {
            atomic_store(&load->map_error, errno);
            log_load_stop(load);
        }
    }
    lock_drop(&load->map_lock);
    return !atomic_load(&load->is_stopping);
}

/* What is not ours ends the start; what was ours and is damaged does not. */
static int
check_head(struct segment *segment, const struct log_disk_file *file,
           char why[LOG_LOAD_WHY])
{
    static const char *const texts[] = {
        [LOG_REFUSED_STRANGE] =
            "not a Kula log segment; move it out of the directory",
        [LOG_REFUSED_VERSION] =
            "unsupported log format; use the Kula version that wrote it",
        [LOG_REFUSED_ORDER] =
            "written on a machine with a different byte order",
    };
    struct log_reader reader;
    enum log_refusal refusal;
    bool is_hurt;

    if (log_reader_init(&reader, segment->bytes, &is_hurt) == ERR_OK) {
        atomic_store(&segment->is_hurt, is_hurt);
        return ERR_OK;
    }
    segment->has_no_head = true;
    refusal = log_refusal(segment->bytes);
    return refusal == LOG_REFUSED_HURT ? ERR_OK
                                       : refuse(why, file, texts[refusal]);
}

int
log_load_new(struct log_load **out, const struct log_disk *disk,
             char why[LOG_LOAD_WHY])
{
    struct log_load *load = mem_must_zero(sizeof(*load));
    int err;
    uint32_t i;

    *out = load;
    load->disk = disk;
    err = log_disk_list(disk, &load->files, &load->count);
    if (err != ERR_OK) {
        (void)snprintf(why, LOG_LOAD_WHY, "cannot list the directory: %s",
                       strerror(errno));
        return err;
    }
    load->segments = mem_must_zero((load->count + 1) * sizeof(*load->segments));
    for (i = 0; i < load->count && err == ERR_OK; i++) {
        struct segment *segment = &load->segments[i];

        err = log_disk_map(disk, &load->files[i], &segment->file);
        segment->bytes = segment->file;
        if (err == ERR_OK) {
            read_ends(disk, segment);
            segment->footer = log_take_footer(&segment->bytes);
            err = check_head(segment, &load->files[i], why);
            log_segments_put_aside(load, i);
        } else {
            (void)refuse(why, &load->files[i], strerror(errno));
        }
    }
    return err;
}

void
log_load_free(struct log_load *load)
{
    uint32_t i;

    if (load == NULL) return;
    for (i = 0; load->segments != NULL && i < load->count; i++)
        log_segments_unmap(&load->segments[i]);
    mem_free(load->segments);
    mem_free(load->files);
    mem_free(load);
}

void
log_load_stop(struct log_load *load)
{
    atomic_store(&load->is_stopping, true);
}

bool
log_segments_begin_footer(const struct log_load *load, uint32_t at,
                          struct log_reader *reader)
{
    const struct segment *segment = &load->segments[at];
    struct bytes file = segment->file;
    size_t from = segment->footer.from - LOG_FRAME_BYTES; /* the END */

    return log_disk_read(load->disk, bytes_of(file.data, LOG_HEAD_BYTES)) ==
               ERR_OK &&
           log_disk_read(load->disk, bytes_of(file.data + from,
                                              file.size - from)) == ERR_OK &&
           log_reader_init_footer(reader, file, segment->footer) &&
           reader->id == load->files[at].id;
}

#include "ctl/migrate/import_file.h"

#include "ctl/table.h"
#include "storage/rdb/reader.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define AOF_ADVICE "start Redis on it, and import from that server"

/* Say what a file is that was taken for RDB data, or return NULL. */
static const char *
identify(const struct import_file *file)
{
    static const struct {
        const char *start, *text;
    } kinds[] = {
        {"\x1f\x8b", "it is compressed; use 'zcat FILE | kula-ctl import -'"},
        {"\x28\xb5\x2f\xfd",
         "it is compressed; use 'zstdcat FILE | kula-ctl import -'"},
        {"\xfd"
         "7zXZ",
         "it is compressed; use 'xzcat FILE | kula-ctl import -'"},
        {"BZh", "it is compressed; use 'bzcat FILE | kula-ctl import -'"},
        {"*", "it is an append-only file; " AOF_ADVICE},
        {"#TS:", "it is an append-only file; " AOF_ADVICE},
        {"file ", "it is the manifest of append-only files; " AOF_ADVICE},
    };
    const char *suffix = strrchr(file->path, '.');

    if (file->data.error == EISDIR)
        return "it is a directory. Name the RDB file in it. For append-only "
               "files, " AOF_ADVICE;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        if (!memcmp(file->start, kinds[i].start, strlen(kinds[i].start)))
            return kinds[i].text;
    }
    /* Redis 5 and 6 start it with RDB data. */
    if (suffix != NULL && !strcmp(suffix, ".aof"))
        return "it is an append-only file; " AOF_ADVICE;
    return NULL;
}

static struct bytes
next_chunk(void *self)
{
    struct import_file *file = self;
    struct import *import = file->import;
    uint64_t done = file->data.offset, keys = tally_keys(&import->loader.tally);
    int64_t elapsed_ms = meter_elapsed_ms(&import->meter) + 1;
    struct bytes chunk;

    if (file->is_checking) {
        meter_show(&import->meter, "checking: %s",
                   table_share((int64_t)done, (int64_t)file->size).text);
    } else if (done == 0 || done > file->size) {
        meter_show(&import->meter, "%s: %" PRIu64 " keys, %s", file->activity,
                   keys, table_size((int64_t)done).text);
    } else {
        meter_show(
            &import->meter,
            "%s: %s, %" PRIu64 " keys, %" PRIu64 " keys/s, ETA %s",
            file->activity,
            table_share((int64_t)done, (int64_t)file->size).text, keys,
            keys * 1000 / (uint64_t)elapsed_ms,
            table_age((int64_t)((double)elapsed_ms / 1000 *
                                (double)(file->size - done) / (double)done))
                .text);
    }
    chunk = rdb_file_next(&file->data);
    if (done == 0 && chunk.size > 0)
        memcpy(file->start, chunk.data,
               min_u64(chunk.size, sizeof(file->start)));
    return chunk;
}

static bool
accept_item(void *context, const struct rdb_item *item)
{
    (void)context;
    (void)item;
    return true;
}

static bool
read_file(struct import_file *file, rdb_visitor *visit, void *context)
{
    struct rdb_input input = rdb_input_of_source(next_chunk, file);
    struct failure *failure = &file->import->failure;
    bool is_ok = rdb_read_whole_file(&input, visit, context);
    const char *kind = is_ok ? NULL : identify(file);

    if (kind != NULL)
        return failure_set(failure,
                           file->data.error != 0 ? CTL_NO_FILE : CTL_DAMAGED,
                           "%s: not an RDB file: %s", file->path, kind);
    if (file->data.error != 0)
        return failure_set(failure, CTL_NO_FILE, "%s: %s", file->path,
                           strerror(file->data.error));
    if (is_ok) return true;
    return failure_set(
        failure, input.status == RDB_NO_MEMORY ? CTL_NEGATIVE : CTL_DAMAGED,
        "%s: %s", file->path, input.error);
}

/* A damaged file is found out before it changes the ring. A pipe cannot be. */
static bool
check_file(struct import_file *file)
{
    off_t start = lseek(file->data.fd, 0, SEEK_CUR);

    if (file->size == 0 || file->import->ctl->is_dry_run) return true;
    file->is_checking = true;
    if (!read_file(file, accept_item, NULL)) return false;
    file->is_checking = false;
    file->data.offset = 0;
    meter_init(&file->import->meter);
    return lseek(file->data.fd, start, SEEK_SET) == start ||
           failure_set(&file->import->failure, CTL_NO_FILE, "%s: %s",
                       file->path, strerror(errno));
}

bool
import_file_open(struct import_file *file, const char *path)
{
    bool is_stdin = !strcmp(path, "-");
    struct stat status;

    file->path = is_stdin ? "standard input" : path;
    file->data.fd =
        is_stdin ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC);
    if (file->data.fd < 0 || fstat(file->data.fd, &status) != 0)
        return failure_set(&file->import->failure, CTL_NO_FILE, "%s: %s",
                           file->path, strerror(errno));
    if (S_ISREG(status.st_mode)) file->size = (uint64_t)status.st_size;
    return true;
}

void
import_file_check_aof_base(struct import *import, const char *path)
{
    const char *slash = strrchr(path, '/');
    struct buf pattern = {0};
    struct stat status;
    glob_t found = {0};

    if (strstr(path, ".base.rdb") == NULL) return;
    meter_note("warning: the base of an append-only log lacks the "
               "later writes. To get all, " AOF_ADVICE);
    for (const char *at = path; slash != NULL && at <= slash; at++)
        buf_must_printf(&pattern, "%s%c", strchr("*?[\\", *at) ? "\\" : "",
                        *at);
    buf_must_printf(&pattern, "*.incr.aof%c", '\0');
    (void)glob(pattern.data, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (stat(found.gl_pathv[i], &status) != 0 || status.st_size == 0)
            continue;
        meter_note("skipped the writes in %s", found.gl_pathv[i]);
        import->loader.other_problems++;
    }
    globfree(&found);
    buf_deinit(&pattern);
}

bool
import_file_load(struct import_file *file)
{
    struct loader *loader = &file->import->loader;

    return check_file(file) && read_file(file, loader_add, loader) &&
           loader_flush(loader);
}

bool
import_read_backup(struct import *import, const char *path, rdb_visitor *visit,
                   void *context)
{
    struct import_file file = {.import = import,
                               .activity = "restoring",
                               .is_checking = visit != loader_add};
    bool is_ok;

    meter_init(&import->meter);
    is_ok = import_file_open(&file, path) && read_file(&file, visit, context);
    if (file.data.fd >= 0) (void)close(file.data.fd);
    return is_ok;
}

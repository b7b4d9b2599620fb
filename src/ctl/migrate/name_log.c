/*
 * A record is an RDB length, the database, and an RDB string, the name.
 */
#include "ctl/migrate/name_log.h"

#include "base/memory.h"
#include "ctl/migrate/spool.h"
#include "storage/rdb/input.h"

#include <errno.h>
#include <unistd.h>

enum { RECENT_HASHES = 1024 * 1024, CHUNK_BYTES = 64 * 1024 };

struct log_reader {
    struct name_log *log;
    uint64_t offset, end;
    char chunk[CHUNK_BYTES];
};

bool
name_log_open(struct name_log *log, struct failure *failure)
{
    *log = (struct name_log){.failure = failure};
    log->fd = spool_create_file(&log->capacity, failure);
    if (log->fd < 0) return false;
    log->recent = mem_must_zero(RECENT_HASHES * sizeof(*log->recent));
    return true;
}

void
name_log_close(struct name_log *log)
{
    if (log->recent != NULL) (void)close(log->fd);
    buf_deinit(&log->unwritten.buf);
    mem_free(log->recent);
}

static bool
fail_on_file(struct name_log *log, int error)
{
    return failure_set(log->failure, CTL_NO_FILE,
                       "cannot keep the names of copied keys: %s; set TMPDIR",
                       strerror(error));
}

bool
name_log_add(struct name_log *log, const struct key_name *keys, uint32_t count)
{
    struct buf *records = &log->unwritten.buf;
    ssize_t size;
    uint32_t i;

    for (i = 0; i < count; i++) {
        uint64_t hash = key_name_hash(keys[i]) | 1;
        uint64_t *recent = &log->recent[hash / 2 % RECENT_HASHES];

        if (*recent == hash) continue;
        *recent = hash;
        rdb_output_length(&log->unwritten, keys[i].db);
        rdb_output_string(&log->unwritten, keys[i].name);
    }
    if (log->unwritten.has_failed) return failure_no_memory(log->failure);
    if (records->used == 0) return true;
    if (log->size + records->used > log->capacity)
        return fail_on_file(log, ENOSPC);
    size = pwrite(log->fd, records->data, records->used, (off_t)log->size);
    if (size != (ssize_t)records->used)
        return fail_on_file(log, size < 0 ? errno : ENOSPC);
    log->size += records->used;
    records->used = 0;
    return true;
}

static struct bytes
next_chunk(void *self)
{
    struct log_reader *reader = self;
    ssize_t size = pread(reader->log->fd, reader->chunk,
                         min_u64(CHUNK_BYTES, reader->end - reader->offset),
                         (off_t)reader->offset);

    if (size < 0) {
        (void)fail_on_file(reader->log, errno);
        return BYTES_LIT("");
    }
    reader->offset += (uint64_t)size;
    return bytes_of(reader->chunk, (size_t)size);
}

bool
name_log_each(struct name_log *log, fetch_key_visitor *visit, void *context)
{
    struct log_reader reader = {.log = log, .end = log->size};
    struct rdb_input input = rdb_input_of_source(next_chunk, &reader);
    struct key_list batch = {0};
    struct buf room = {0};
    bool is_ok = true;

    while (is_ok && rdb_input_offset(&input) < reader.end) {
        uint64_t db = rdb_input_length(&input);

        key_list_add(&batch,
                     (struct key_name){db, rdb_input_string(&input, &room)});
        is_ok = rdb_input_is_ok(&input) || fail_on_file(log, EIO);
        if (batch.count < FETCH_KEYS_MAX &&
            rdb_input_offset(&input) < reader.end)
            continue;
        is_ok = is_ok && visit(context, batch.keys, batch.count);
        key_list_clear(&batch);
    }
    key_list_deinit(&batch);
    buf_deinit(&room);
    return is_ok;
}

uint64_t
name_log_mark(struct name_log *log)
{
    memset(log->recent, 0, RECENT_HASHES * sizeof(*log->recent));
    return log->size;
}

bool
name_log_drop_before(struct name_log *log, uint64_t mark)
{
    struct log_reader reader = {.log = log, .offset = mark, .end = log->size};

    log->size = 0;
    while (reader.offset < reader.end) {
        struct bytes chunk = next_chunk(&reader);
        ssize_t size =
            pwrite(log->fd, chunk.data, chunk.size, (off_t)log->size);

        if (size <= 0 || (size_t)size != chunk.size)
            return fail_on_file(log, size < 0 ? errno : EIO);
        log->size += chunk.size;
    }
    return ftruncate(log->fd, (off_t)log->size) == 0 ||
           fail_on_file(log, errno);
}

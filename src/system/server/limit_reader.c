#include "system/server/limit_reader.h"

#include "base/log_line.h"
#include "redis/command/command.h"
#include "system/os/disk/small_file.h"
#include "system/os/process/process.h"
#include "system/os/threads/chore.h"

#include <inttypes.h>

enum { EVERY_MS = 2000 };

/* A file that cannot be opened, as without free descriptors, looks like no
 * limit. So a rise counts only if files open, and if it is read twice. */
static bool
is_credible(const struct limit_reader *reader, uint64_t bytes)
{
    char text[8];

    return bytes == reader->last_bytes &&
           small_file_peek("/proc/self/cgroup", text, sizeof(text));
}

static void
read_limit(void *self)
{
    struct limit_reader *reader = self;
    struct cmd_shared *shared = reader->shared;
    uint64_t before = shared->facts.memory_limit_bytes;
    uint64_t bytes = process_memory_limit();
    uint64_t most = (uint64_t)settings_int(shared->settings, SETTING_MAXMEMORY);

    if (bytes < before || (bytes > before && is_credible(reader, bytes))) {
        shared->facts.memory_limit_bytes = bytes;
        log_line(most < bytes ? LOG_LEVEL_NOTICE : LOG_LEVEL_WARNING,
                 "The memory limit has changed from %" PRIu64 " to %" PRIu64
                 " MiB; maxmemory stays at %" PRIu64 " MiB%s",
                 before >> 20, bytes >> 20, most >> 20,
                 most < bytes ? "" : ". Lower it, or the node may be killed");
    }
    reader->last_bytes = bytes;
}

bool
limit_reader_start(struct limit_reader *reader, struct cmd_shared *shared)
{
    reader->shared = shared;
    reader->chore = chore_new(read_limit, reader);
    return reader->chore != NULL;
}

void
limit_reader_tick(struct limit_reader *reader, int64_t now_ms)
{
    if (reader->chore == NULL || now_ms < reader->due_ms) return;
    reader->due_ms = now_ms + EVERY_MS;
    chore_ask(reader->chore);
}

void
limit_reader_stop(struct limit_reader *reader)
{
    chore_free(reader->chore);
    reader->chore = NULL;
}

#include "ctl/backup/sync.h"

#include "ctl/peer.h"
#include "ctl/table.h"
#include "ctl/wait.h"
#include "storage/rdb/reader.h"

enum {
    CHUNK_BYTES = 64 * 1024,
    POLL_MS = 1000,
    SILENCE_MS = 60 * 1000, /* a working node sends a newline each second */
};

struct download {
    struct peer peer;
    struct meter *meter;
    bool has_begun;
    int64_t bytes;
    struct bytes unread; /* of the chunk */
    char chunk[CHUNK_BYTES];
};

static struct bytes
next_chunk(void *self)
{
    struct download *download = self;
    int64_t end_ms = wait_now_ms() + SILENCE_MS, size = 0;
    struct bytes unread = download->unread;

    download->unread.size = 0;
    if (unread.size > 0) return unread;
    if (download->has_begun) {
        meter_show(download->meter, "copying: %s",
                   table_size(download->bytes).text);
    } else {
        meter_show(download->meter,
                   "waiting for the node to collect the backup");
    }
    while (size == 0 && wait_now_ms() < end_ms)
        size =
            peer_read(&download->peer, download->chunk, CHUNK_BYTES, POLL_MS);
    if (size <= 0) return BYTES_LIT("");
    download->bytes += size;
    return bytes_of(download->chunk, (size_t)size);
}

/* Read the first line that is not empty; "" if the connection ends before. */
static void
read_line(struct download *download, char line[CTL_ERROR_MAX])
{
    struct rdb_input input = rdb_input_of_source(next_chunk, download);

    rdb_input_line(&input, line, CTL_ERROR_MAX);
    download->unread = rdb_input_rest(&input);
}

bool
sync_read_backup(const struct ctl *ctl, rdb_visitor *visit, void *context,
                 struct meter *meter, struct failure *failure)
{
    struct download download = {.meter = meter};
    struct rdb_input input = rdb_input_of_source(next_chunk, &download);
    char line[CTL_ERROR_MAX];

    if (!peer_open_first(&download.peer, ctl)) {
        peer_close(&download.peer);
        return failure_set(failure, download.peer.code, "%s",
                           download.peer.error);
    }
    peer_send(&download.peer, BYTES_LIT("*1\r\n$4\r\nSYNC\r\n"));
    read_line(&download, line);
    download.has_begun = true;
    if (line[0] == '-') {
        (void)failure_set(failure,
                          peer_code_of(line + 1) == CTL_NO_AUTH ? CTL_NO_AUTH
                                                                : CTL_REFUSED,
                          "%s", line + 1);
    } else if (line[0] != '$' || !rdb_read_file(&input, visit, context)) {
        if (line[0] == '\0' || input.status == RDB_TRUNCATED)
            (void)failure_set(failure, CTL_NO_CONNECTION,
                              "the connection broke during the backup");
        (void)failure_set(failure, CTL_DAMAGED, "the node's backup: %s",
                          line[0] == '$' ? input.error : line);
    }
    peer_close(&download.peer);
    return failure->code == CTL_OK;
}

/*
 * The source answers PSYNC with one of
 *
 *     +CONTINUE [id]          | stream
 *     +FULLRESYNC id offset   | $size | RDB | stream
 *     +FULLRESYNC id offset   | $EOF:mark | RDB | mark | stream
 *
 * and sends empty lines while it prepares the RDB data. A replica must be
 * silent until the first line: the source counts repl-diskless-sync-delay from
 * the last bytes that it received. Without a stream it must stay silent: the
 * source closes the socket after its last write, and TCP then answers any data
 * with a reset, which discards the part of the snapshot that is still unsent.
 */
#include "ctl/migrate/psync.h"

#include "ctl/wait.h"
#include "storage/rdb/reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    POLL_MS = 20,
    ACKNOWLEDGE_MS = 1000,
    SILENCE_MS = 60 * 1000, /* Redis's repl-timeout; it pings every 10 s */
    LINE_BYTES = 256,
};

/* ---- the thread ---- */

static void
send_words(struct peer *peer, const char *first, const char *second,
           int64_t number)
{
    char digits[24], text[LINE_BYTES];

    (void)snprintf(digits, sizeof(digits), "%" PRId64, number);
    (void)snprintf(
        text, sizeof(text), "*3\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n",
        strlen(first), first, strlen(second), second, strlen(digits), digits);
    peer_send(peer, bytes_str(text));
}

static void *
receive_all(void *argument)
{
    struct psync *psync = argument;
    int64_t heard_ms = wait_now_ms(), sent_ms = heard_ms, sent = 0;
    char chunk[PSYNC_CHUNK_BYTES];

    while (!spool_is_closed(&psync->spool) &&
           wait_now_ms() - heard_ms < SILENCE_MS) {
        size_t space =
            min_u64(spool_space(&psync->spool, POLL_MS), sizeof(chunk));
        int64_t offset = psync->acknowledged, size;

        if (psync->wants_stream && psync->is_answered &&
            (offset != sent || wait_now_ms() - sent_ms >= ACKNOWLEDGE_MS)) {
            send_words(&psync->peer, "REPLCONF", "ACK", offset);
            sent = offset;
            sent_ms = wait_now_ms();
        }
        size = peer_read(&psync->peer, chunk, space, POLL_MS);
        if (size < 0) break;
        if (size > 0 || space == 0) heard_ms = wait_now_ms();
        spool_write(&psync->spool, bytes_of(chunk, (size_t)size));
    }
    spool_close(&psync->spool);
    return NULL;
}

/* ---- reading ---- */

struct bytes
psync_read(struct psync *psync, int64_t wait_ms)
{
    struct bytes data = psync->unread;
    int64_t size;

    psync->unread.size = 0;
    if (data.size > 0) return data;
    /* A replaced master can go on for seconds, or be silent for ever. */
    if (source_count_failovers(psync->source) != psync->failovers) {
        psync->is_broken = true;
        return BYTES_LIT("");
    }
    size =
        spool_read(&psync->spool, psync->chunk, sizeof(psync->chunk), wait_ms);
    if (size >= 0) return bytes_of(psync->chunk, (size_t)size);
    psync->is_broken = true;
    if (psync->spool.error != 0) {
        (void)failure_set(psync->failure, CTL_NO_FILE,
                          "cannot use the temporary file: %s; set TMPDIR",
                          strerror(psync->spool.error));
    }
    return BYTES_LIT("");
}

static struct bytes
next_chunk(void *self)
{
    struct psync *psync = self;
    struct bytes data = {0};

    while (data.size == 0 && !psync->is_broken)
        data = psync_read(psync, ACKNOWLEDGE_MS);
    psync->snapshot_bytes += data.size;
    return data;
}

/* Skip empty lines until other data comes or the connection breaks. They prove
 * no progress, but a running save does. Return false after setting the failure.
 */
static bool
await_line(struct psync *psync)
{
    const struct ctl *ctl = &psync->source->ctl;
    int64_t deadline_ms = pipeline_deadline_ms(ctl);

    for (;;) {
        struct bytes data = psync_read(psync, ACKNOWLEDGE_MS);
        bool is_saving;

        while (data.size > 0 && data.data[0] == '\n')
            data = bytes_of(data.data + 1, data.size - 1);
        psync->unread = data;
        if (data.size > 0 || psync->is_broken) return true;
        meter_show(psync->meter, "waiting for the source to take a snapshot");
        if (!source_is_saving(psync->source, &is_saving)) return false;
        if (is_saving) deadline_ms = pipeline_deadline_ms(ctl);
        if (wait_now_ms() > deadline_ms)
            return failure_set(
                psync->failure, CTL_NO_CONNECTION,
                "gave up on the source: it has not started a snapshot; check "
                "its log and repl-diskless-sync-delay, or raise --wait");
    }
}

/* Return the next line that is not empty, or "" if the connection broke. */
static const char *
read_line(struct psync *psync, char line[LINE_BYTES])
{
    struct rdb_input input = rdb_input_of_source(next_chunk, psync);

    rdb_input_line(&input, line, LINE_BYTES);
    psync->unread = rdb_input_rest(&input);
    return line;
}

bool
psync_read_snapshot(struct psync *psync, rdb_visitor *visit, void *context)
{
    struct rdb_input input = rdb_input_of_source(next_chunk, psync);
    char line[LINE_BYTES] = {0}, mark[PSYNC_ID_BYTES];
    bool is_diskless;

    if (!await_line(psync)) return false;
    is_diskless = !strncmp(read_line(psync, line), "$EOF:", 5);
    psync->snapshot_bytes = 0;
    if (psync->is_broken) return false;
    if (line[0] != '$')
        return failure_set(psync->failure, CTL_REFUSED,
                           "the source sent no snapshot: %s", line);
    if (rdb_read_file(&input, visit, context)) {
        if (is_diskless) rdb_input_copy(&input, mark, sizeof(mark));
        (void)rdb_input_require(&input,
                                is_diskless
                                    ? !memcmp(mark, line + 5, sizeof(mark))
                                    : rdb_input_offset(&input) ==
                                          strtoull(line + 1, NULL, 10),
                                "end of snapshot");
    }
    psync->unread = rdb_input_rest(&input);
    if (rdb_input_is_ok(&input)) return true;
    if (input.status == RDB_TRUNCATED) return false;
    return failure_set(psync->failure, CTL_DAMAGED, "the source's snapshot: %s",
                       input.error);
}

/* ---- connecting ---- */

/* Older servers refuse what they do not know, which does no harm. */
static void
announce(struct peer *peer, const char *name, const char *value)
{
    freeReplyObject(
        peer_call(peer, 3, (const char *[]){"REPLCONF", name, value}));
}

static enum psync_start
read_answer(struct psync *psync)
{
    char line[LINE_BYTES], offset[24];
    int code;

    if (!await_line(psync)) return PSYNC_FAILED;
    psync->is_answered = true;
    if (sscanf(read_line(psync, line), "+FULLRESYNC %40s %23s", psync->id,
               offset) == 2 &&
        number_parse_int(bytes_str(offset), &psync->offset))
        return PSYNC_FULL;
    if (!strncmp(line, "+CONTINUE", 9)) {
        (void)sscanf(line, "+CONTINUE %40s", psync->id);
        return PSYNC_RESUMED;
    }
    (void)snprintf(psync->peer.error, sizeof(psync->peer.error), "%s",
                   psync->is_broken ? "the connection broke" : line + 1);
    if (psync->is_broken || !strncmp(line, "-LOADING", 8) ||
        !strncmp(line, "-NOMASTERLINK", 13) || !strncmp(line, "-BUSY", 5))
        return PSYNC_LATER;
    code = peer_code_of(line + 1);
    psync->peer.code = code == CTL_NO_AUTH ? code : CTL_REFUSED;
    return PSYNC_REFUSED;
}

enum psync_start
psync_open(struct psync *psync, bool resumes, bool wants_stream)
{
    const struct ctl *ctl = &psync->source->ctl;
    struct peer *peer = &psync->peer;

    psync_close(psync);
    psync->failovers = source_count_failovers(psync->source);
    if (!peer_open(peer, ctl, ctl->host, ctl->port, ctl->timeout_ms))
        return PSYNC_LATER;
    announce(peer, "capa", "eof");
    announce(peer, "capa", "psync2");
    announce(peer, "version", "9.0.0"); /* or Valkey cannot send field expiry */
    if (!wants_stream) announce(peer, "rdb-only", "1");
    if (peer->context == NULL) return PSYNC_LATER;
    if (!spool_init(&psync->spool, psync->failure)) return PSYNC_FAILED;
    send_words(peer, "PSYNC", resumes ? psync->id : "?",
               resumes ? psync->offset + 1 : -1);
    psync->acknowledged = 0;
    psync->wants_stream = wants_stream;
    psync->is_answered = false;
    psync->is_open = failure_start_thread(psync->failure, &psync->thread,
                                          receive_all, psync);
    if (psync->is_open) return read_answer(psync);
    spool_deinit(&psync->spool);
    return PSYNC_FAILED;
}

void
psync_close(struct psync *psync)
{
    if (psync->is_open) {
        spool_close(&psync->spool);
        (void)pthread_join(psync->thread, NULL);
        spool_deinit(&psync->spool);
    }
    peer_close(&psync->peer);
    psync->is_open = psync->is_broken = false;
    psync->unread.size = 0;
}

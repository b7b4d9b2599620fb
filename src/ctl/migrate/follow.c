/*
 * Copy a running Redis as its replica.
 *
 *     connect --> snapshot --> stream --signal--> cut-over --> done
 *        ^           |           |                   |
 *        +-----------+-----------+-------------------+   the connection broke
 *
 * The stream resumes where it broke if the source's backlog allows. Otherwise
 * the ring is flushed for a new snapshot, since keys may have been deleted.
 *
 * A failover by the source's Sentinels counts as a broken connection. The new
 * master resumes the stream only if it has all that the ring has applied.
 */
#include "ctl/migrate/import.h"

#include "ctl/migrate/cut_over.h"
#include "ctl/migrate/psync.h"
#include "ctl/migrate/replay.h"
#include "ctl/table.h"
#include "ctl/wait.h"
#include "redis/resp/parse.h"
#include "storage/object/limits.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    IDLE_MS = 20,
    SAMPLE_MS = 200,
    LATE_MS = 1000,
    SAMPLES_MAX = 16384,
    SNAPSHOTS_MAX = 10,
    BREAKS_MAX = 3,
    CONFIRM_MS = 500,
};

/* The source had written up to `offset` at that time. */
struct sample {
    int64_t ms, offset;
};

struct follow {
    struct import *import;
    struct source *source;
    struct psync psync;
    struct replay replay;
    bool has_replay;
    struct resp_parser parser;
    struct buf input;   /* starts with an incomplete command */
    struct buf samples; /* those that the ring has not reached */
    struct sample newest;
    int64_t reached_ms;  /* the time of the newest sample that it has reached */
    int64_t cut_over_ms; /* when that was asked for; 0: not yet */
    uint64_t
        failovers; /* the source's, before the master whose data the ring has */
    const char *doubt; /* why the Sentinels hold up the cut-over, or NULL */
    int64_t doubted_ms, give_up_ms;
};

enum ending { ENDED_DONE, ENDED_FAILED, ENDED_BROKEN, ENDED_STALE };

/* ---- the lag ---- */

static int64_t
lag_ms(const struct follow *follow)
{
    const struct sample *oldest = (void *)follow->samples.data;

    return follow->samples.used > 0 ? wait_now_ms() - oldest->ms : 0;
}

static bool
take_sample(struct follow *follow, int64_t ms)
{
    follow->newest.ms = ms;
    if (!source_offset(follow->source, &follow->newest.offset)) return false;
    if (follow->samples.used < SAMPLES_MAX * sizeof(struct sample))
        buf_must_add(&follow->samples, &follow->newest, sizeof(struct sample));
    return true;
}

/* The ring has everything up to psync.offset. */
static void
note_progress(struct follow *follow)
{
    const struct sample *samples = (void *)follow->samples.data;
    size_t count = follow->samples.used / sizeof(*samples), i = 0;

    follow->import->offset = follow->psync.offset;
    follow->psync.acknowledged = follow->psync.offset;
    for (; i < count && samples[i].offset <= follow->psync.offset; i++)
        follow->reached_ms = samples[i].ms;
    follow->samples.used = (count - i) * sizeof(*samples);
    if (i > 0) memmove(follow->samples.data, samples + i, follow->samples.used);
}

static void
show_lag(struct follow *follow)
{
    int64_t behind = follow->newest.offset - follow->import->offset;
    bool is_busy =
        wait_now_ms() - follow->replay.last_write_ms < CUT_OVER_QUIET_MS;

    meter_show(
        &follow->import->meter,
        "%s: lag %" PRId64 " bytes, %.1f s; %" PRIu64 " commands applied%s",
        follow->cut_over_ms != 0 ? "cutting over" : "following",
        behind > 0 ? behind : 0, (double)lag_ms(follow) / 1000,
        follow->replay.command_count,
        follow->cut_over_ms != 0 && is_busy ? "; the source still takes writes"
                                            : "");
}

static bool
has_cut_over(struct follow *follow)
{
    follow->cut_over_ms = cut_over_requested_ms();
    return follow->cut_over_ms != 0 &&
           follow->reached_ms > follow->cut_over_ms &&
           follow->reached_ms >=
               follow->replay.last_write_ms + CUT_OVER_QUIET_MS &&
           follow->import->offset == follow->psync.offset;
}

static bool
has_primary(struct follow *follow)
{
    bool is_down;

    if (!source_is_link_down(follow->source, &is_down)) return false;
    if (!import_awaits_link(follow->import, is_down)) return true;
    follow->replay.last_write_ms = wait_now_ms();
    return false;
}

/* Return true if the source's Sentinels, if any, still take it for the master.
 * Set the failure if their doubts last. */
static bool
is_confirmed(struct follow *follow)
{
    const struct ctl *ctl = follow->import->ctl;
    const char *doubt;

    if (follow->source->failovers != follow->failovers ||
        wait_now_ms() < follow->doubted_ms + CONFIRM_MS)
        return false;
    doubt = source_doubt_master(follow->source, !ctl->is_forced);
    if (doubt == NULL) return true;
    if (doubt != follow->doubt) {
        meter_note("the cut-over waits, because %s", doubt);
        if (follow->doubt == NULL)
            follow->give_up_ms = pipeline_deadline_ms(ctl);
    }
    follow->doubt = doubt;
    follow->doubted_ms = wait_now_ms();
    if (follow->doubted_ms > follow->give_up_ms)
        (void)failure_set(&follow->import->failure, CTL_REFUSED,
                          IMPORT_NO_CUT_OVER, doubt);
    return false;
}

/* ---- the stream ---- */

static enum replay_result
apply_input(struct follow *follow)
{
    enum replay_result result = REPLAY_OK;
    struct resp_parser *parser = &follow->parser;
    size_t at = 0, size;

    while (at < follow->input.used && result == REPLAY_OK) {
        enum resp_result parsed = resp_parse(parser, follow->input.data + at,
                                             follow->input.used - at, &size);

        if (parsed == RESP_MORE) break;
        if (parsed == RESP_BAD) {
            (void)failure_set(&follow->import->failure, CTL_DAMAGED,
                              "the source's stream at offset %" PRId64 ": %s",
                              follow->psync.offset, parser->error);
            return REPLAY_FAILED;
        }
        at += size;
        follow->psync.offset += (int64_t)size;
        if (parsed == RESP_COMPLETE)
            result = replay_add(&follow->replay, parser->args,
                                parser->arg_count, follow->psync.offset);
    }
    follow->input.used -= at;
    if (at > 0)
        memmove(follow->input.data, follow->input.data + at,
                follow->input.used);
    return result != REPLAY_FAILED && replay_flush(&follow->replay)
               ? result
               : REPLAY_FAILED;
}

static enum ending
apply_stream(struct follow *follow)
{
    follow->input.used = 0;
    resp_parser_restart(&follow->parser);
    for (;;) {
        struct bytes data = psync_read(&follow->psync, IDLE_MS);
        enum replay_result result;

        if (follow->psync.is_broken) return ENDED_BROKEN;
        buf_must_add(&follow->input, data.data, data.size);
        follow->replay.is_late = lag_ms(follow) > LATE_MS;
        result = apply_input(follow);
        if (result != REPLAY_OK)
            return result == REPLAY_FAILED ? ENDED_FAILED : ENDED_STALE;
        if (wait_now_ms() - follow->newest.ms >= SAMPLE_MS &&
            !take_sample(follow, wait_now_ms()))
            return ENDED_FAILED;
        if (follow->replay.recopy.wanted_count == 0) note_progress(follow);
        if (has_cut_over(follow) && has_primary(follow) && is_confirmed(follow))
            return ENDED_DONE;
        if (follow->import->failure.code != CTL_OK) return ENDED_FAILED;
        show_lag(follow);
    }
}

/* ---- the snapshot ---- */

static bool
load_item(void *context, const struct rdb_item *item)
{
    enum { KEYS_PER_LINE = 256 };
    struct follow *follow = context;
    uint64_t keys = tally_keys(&follow->import->loader.tally);

    if (item->kind == RDB_KEY && keys % KEYS_PER_LINE == 0) {
        meter_show(&follow->import->meter, "copying: %" PRIu64 " keys, %s",
                   keys,
                   table_size((int64_t)follow->psync.snapshot_bytes).text);
    }
    if (follow->has_replay) (void)replay_observe(&follow->replay, item);
    return loader_add(&follow->import->loader, item);
}

static void
end_replay(struct follow *follow)
{
    struct import *import = follow->import;

    if (!follow->has_replay) return;
    import->commands += follow->replay.command_count;
    import->recopied += follow->replay.recopy.total;
    import->loader.other_problems += follow->replay.other_problems;
    replay_deinit(&follow->replay);
    follow->has_replay = false;
}

/* A source with another history has restarted or failed over, and may be empty.
 * A replica that its Sentinels have promoted is not. */
static bool
start_over(struct follow *follow, const char *old_id, bool has_failed_over)
{
    struct import *import = follow->import;
    const char *obstacle = NULL;

    if (import->snapshots >= SNAPSHOTS_MAX)
        obstacle = "that has happened too often";
    if (!import->owns_ring) obstacle = "the ring may hold other keys too";
    if (strcmp(old_id, follow->psync.id) != 0 &&
        !(has_failed_over && source_succeeds(follow->source, old_id)))
        obstacle = "the source has restarted or failed over";
    if (obstacle != NULL) {
        return failure_set(&import->failure, CTL_REFUSED,
                           "the copy would have to start over, but %s; the "
                           "ring was left as it is",
                           obstacle);
    }
    meter_note(
        "starting over with a new snapshot; %s",
        has_failed_over
            ? "the new master cannot continue the old one's stream"
            : "a larger repl-backlog-size on the source makes that rarer");
    if (!loader_flush(&import->loader)) return false;
    freeReplyObject(pipeline_call(&import->ring, PIPELINE_ANY_DB,
                                  PIPELINE_WORDS(BYTES_LIT("FLUSHALL"))));
    import->loader.tally = (struct tally){0};
    import->loader.expired = 0;
    return import->failure.code == CTL_OK;
}

static enum ending
copy_snapshot(struct follow *follow)
{
    struct import *import = follow->import;
    int64_t start_ms = wait_now_ms();

    import->snapshots++;
    end_replay(follow);
    if (import->ctl->is_following) {
        replay_init(&follow->replay, follow->source, &import->ring,
                    &import->skipped);
        follow->replay.owns_ring = import->owns_ring;
        follow->has_replay = true;
    }
    if (!psync_read_snapshot(&follow->psync, load_item, follow))
        return ENDED_STALE;
    if (!loader_flush(&import->loader)) return ENDED_FAILED;
    if (!import->ctl->is_following) return ENDED_DONE;
    follow->samples.used = 0;
    follow->reached_ms = 0;
    if (!take_sample(follow, start_ms)) return ENDED_FAILED;
    cut_over_offer(&import->meter, tally_keys(&import->loader.tally));
    return apply_stream(follow);
}

/* ---- connections ---- */

/* A proxy may close the connection instead of answering PSYNC with an error. */
static enum psync_start
connect_source(struct follow *follow, bool resumes)
{
    struct import *import = follow->import;
    const struct peer *peer = &follow->psync.peer;
    int64_t deadline_ms = pipeline_deadline_ms(import->ctl);
    bool may_scan =
        import->ctl->method == METHOD_AUTO && import->snapshots == 0;
    enum psync_start start;
    uint32_t breaks = 0;

    while ((start = psync_open(&follow->psync, resumes,
                               import->ctl->is_following)) == PSYNC_LATER) {
        breaks += follow->psync.is_broken;
        if (may_scan && breaks == BREAKS_MAX) break;
        meter_show(&import->meter, "waiting for the source: %s", peer->error);
        if (wait_pause(deadline_ms)) continue;
        (void)failure_set(&import->failure, CTL_NO_CONNECTION,
                          "gave up on the source: %s", peer->error);
        return PSYNC_FAILED;
    }
    if (start != PSYNC_REFUSED && start != PSYNC_LATER) return start;
    if (may_scan) {
        meter_note("copying with SCAN, because the source refuses PSYNC: %s",
                   peer->error);
        import->uses_scan = true;
        return PSYNC_REFUSED;
    }
    (void)failure_set(&import->failure, peer->code,
                      "the source refuses PSYNC: %s", peer->error);
    return PSYNC_FAILED;
}

/* Offsets and values that were read ahead of the stream may be of writes that
 * the new master lacks. Its clients also need time to find it. */
static void
forget_old_master(struct follow *follow)
{
    recopy_want_all_again(&follow->replay.recopy);
    follow->samples.used = 0;
    follow->reached_ms = 0;
    follow->replay.last_write_ms = wait_now_ms();
}

static enum ending
run_connection(struct follow *follow, bool resumes)
{
    char old_id[sizeof(follow->psync.id)];
    enum psync_start start;
    bool has_failed_over;

    memcpy(old_id, follow->psync.id, sizeof(old_id));
    start = connect_source(follow, resumes);
    if (start == PSYNC_FAILED) return ENDED_FAILED;
    if (start == PSYNC_REFUSED) return ENDED_DONE;
    has_failed_over = follow->failovers != follow->psync.failovers;
    follow->failovers = follow->psync.failovers;
    follow->doubt = NULL;
    if (start == PSYNC_RESUMED && resumes) {
        if (has_failed_over) forget_old_master(follow);
        follow->import->resumptions++;
        meter_note("resumed the stream at offset %" PRId64,
                   follow->psync.offset);
        return apply_stream(follow);
    }
    if (follow->import->snapshots > 0 &&
        !start_over(follow, old_id, has_failed_over))
        return ENDED_FAILED;
    return copy_snapshot(follow);
}

bool
follow_run(struct import *import, struct source *source)
{
    struct follow follow = {
        .import = import,
        .source = source,
        .psync = {.source = source,
                  .failure = &import->failure,
                  .meter = &import->meter},
    };
    enum ending ending = ENDED_STALE;

    resp_parser_init(&follow.parser, STORE_VALUE_MAX);
    follow.parser.is_trusted = true;
    source_follow_failovers(source, import->ctl->is_following);
    while (ending != ENDED_DONE && import->failure.code == CTL_OK) {
        ending = run_connection(&follow, ending == ENDED_BROKEN);
        if (ending != ENDED_DONE && !import->ctl->is_following)
            (void)failure_set(
                &import->failure, CTL_NO_CONNECTION,
                "the source closed the connection during the snapshot");
    }
    source_follow_failovers(source, false);
    psync_close(&follow.psync);
    end_replay(&follow);
    resp_parser_deinit(&follow.parser);
    buf_deinit(&follow.input);
    buf_deinit(&follow.samples);
    return import->failure.code == CTL_OK;
}

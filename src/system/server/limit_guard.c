/*
 * kula.limit has one line, such as "maxmemory 4294967296".
 *
 * The other owners' figures arrive after the log has been loaded. So a start
 * holds any steep drop until they have, and most such holds end at once.
 */
#include "system/server/limit_guard.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/number.h"
#include "cluster/topology/low_limit.h"
#include "node/node.h"
#include "node/services/service/api.h"
#include "system/os/disk/small_file.h"
#include "system/os/process/process.h"

#include <inttypes.h>
#include <stdio.h>

#define FILE_NAME "kula.limit"

enum {
    /* A limit above this part of the last one holds a quarter of the data. */
    STEEP_TIMES = 4,
    JUDGE_MS = 1000,
    SAVE_RETRY_MS = 60000,
    TEXT_BYTES = 512,
};

static struct limit
limit_of(const struct settings *settings)
{
    enum setting id = settings_int(settings, SETTING_DISK_MAX_BYTES) > 0
                          ? SETTING_DISK_MAX_BYTES
                          : SETTING_MAXMEMORY;

    return (struct limit){id, (uint64_t)settings_int(settings, id)};
}

static bool
is_same(struct limit a, struct limit b)
{
    return a.id == b.id && a.bytes == b.bytes;
}

static bool
is_below(struct limit limit, struct limit last, uint64_t times)
{
    return limit.id == last.id && limit.bytes > 0 &&
           (last.bytes == 0 || limit.bytes < last.bytes / times);
}

static uint64_t
mebibytes(uint64_t bytes)
{
    return (bytes + (1 << 19)) >> 20;
}

/* Running settings refuse disk-max-bytes, so the value is copied from others.
 * As a computed one, CONFIG REWRITE leaves its line alone. */
static void
put_in_force(struct settings *settings, struct limit limit)
{
    struct settings *source = settings_new();
    struct settings_backup *value;
    char text[32], why[SETTING_WHY_BYTES];
    struct bytes word;

    (void)snprintf(text, sizeof(text), "%" PRIu64, limit.bytes);
    word = bytes_str(text);
    (void)!settings_set(source, limit.id, &word, 1, why);
    (void)!settings_compute(source, limit.id, word);
    value = settings_backup(source, &limit.id, 1);
    settings_restore(settings, value);
    settings_forget(value);
    settings_free(source);
}

/* ---- the file ---- */

/* A missing or damaged file, or one for the other directive, is no last limit.
 */
static bool
load(int dir_fd, enum setting id, struct limit *last)
{
    size_t lead = strlen(settings_name(id)) + 1;
    char why[SMALL_FILE_WHY];
    struct buf text = {0};
    int64_t bytes = 0;
    bool is_ok =
        small_file_load(dir_fd, FILE_NAME, 64, &text, why) == ERR_OK &&
        text.used > lead &&
        memcmp(text.data, settings_name(id), lead - 1) == 0 &&
        number_parse_int(bytes_of(text.data + lead, text.used - lead - 1),
                         &bytes) &&
        bytes >= 0;

    buf_deinit(&text);
    if (is_ok) *last = (struct limit){id, (uint64_t)bytes};
    return is_ok;
}

static void
save(struct limit_guard *guard, struct limit limit, int64_t now_ms)
{
    char text[64], why[SMALL_FILE_WHY];

    if (guard->dir_fd < 0 || is_same(limit, guard->saved) ||
        now_ms < guard->save_ms)
        return;
    (void)snprintf(text, sizeof(text), "%s %" PRIu64 "\n",
                   settings_name(limit.id), limit.bytes);
    if (small_file_save(guard->dir_fd, FILE_NAME, bytes_str(text), why) ==
        ERR_OK) {
        guard->saved = limit;
    } else {
        guard->save_ms = now_ms + SAVE_RETRY_MS;
    }
}

/* ---- judging ---- */

static bool
has_ring_wide_value(struct node *node, enum setting id)
{
    enum override overrides[SETTING_COUNT];

    overrides_find(node, overrides);
    return overrides[id] == OVERRIDE_ACTIVE;
}

static bool
has_heard_ring(const struct members *members)
{
    return members_count(members) > 1 &&
           (members_self_number(members) == 0
                ? members_has_ring(members)
                : members_standing(members) == MEMBERS_NUMBERED);
}

static enum low_limit_verdict
judge(struct node *node, struct limit limit, uint64_t *share_bytes)
{
    const struct store *store = node_shared(node)->store;
    struct low_limit low = {limit.bytes, limit.bytes,
                            limit.id == SETTING_DISK_MAX_BYTES};
    struct ring *ring = node_ring(node);
    enum low_limit_verdict verdict;

    if (limit.bytes == 0) return LOW_LIMIT_FINE;
    if (!low.is_disk) {
        int64_t overhead = store_used_bytes(store) - store_data_bytes(store);

        low.room_bytes -=
            min_u64(limit.bytes, overhead > 0 ? (uint64_t)overhead : 0);
    }
    lock_take(ring_lock(ring));
    verdict = low_limit_judge(ring_members(ring), ring_replicas(ring), low,
                              share_bytes);
    lock_drop(ring_lock(ring));
    return verdict != LOW_LIMIT_FINE && has_ring_wide_value(node, limit.id)
               ? LOW_LIMIT_FINE
               : verdict;
}

static void
set_state(struct limit_guard *guard, struct node *node, enum limit_state state)
{
    guard->state = state;
    node_shared(node)->doubts_limit =
        state == LIMIT_UNJUDGED && guard->has_peers;
    if (state != LIMIT_HELD) node_shared(node)->holds_limit = false;
    lock_take(ring_lock(node_ring(node)));
    members_pause_claim(ring_members(node_ring(node)), state == LIMIT_UNJUDGED);
    lock_drop(ring_lock(node_ring(node)));
}

/* It offers no command to paste, since that one would empty the ring. */
static void
explain_hold(const struct limit_guard *guard, bool is_absurd)
{
    char why[TEXT_BYTES];

    (void)snprintf(
        why, sizeof(why),
        "The configured %s of %" PRIu64 " MiB is held back%s%s.",
        settings_name(guard->wanted.id), mebibytes(guard->wanted.bytes),
        is_absurd ? ": it is far below the other owners', and too small for "
                    "the data. Correct it, and reload. If it is intended, "
                    "put it in most nodes' files"
                  : " until the other owners answer",
        is_absurd && guard->wanted.id == SETTING_MAXMEMORY
            ? ", or use 'kula-ctl config set'"
            : "");
    file_lines_hold(guard->lines, guard->wanted.id, why);
}

static void
end_hold(struct limit_guard *guard, struct node *node, bool applies)
{
    set_state(guard, node, LIMIT_ACCEPTED);
    file_lines_release(guard->lines, guard->wanted.id, applies);
    /* No command sets this one, but the tier reads it in every tick. */
    if (applies && guard->wanted.id == SETTING_DISK_MAX_BYTES)
        put_in_force(node_shared(node)->settings, guard->wanted);
}

static void
review_hold(struct limit_guard *guard, struct node *node)
{
    uint64_t share_bytes;

    switch (judge(node, guard->wanted, &share_bytes)) {
    case LOW_LIMIT_UNKNOWN: break;
    case LOW_LIMIT_FINE: end_hold(guard, node, true); break;
    case LOW_LIMIT_ABSURD:
        node_shared(node)->holds_limit = true;
        explain_hold(guard, true);
        break;
    }
}

static bool
review_first(struct limit_guard *guard, struct node *node, struct limit limit)
{
    const char *name = settings_name(limit.id);
    uint64_t share_bytes;
    enum low_limit_verdict verdict = judge(node, limit, &share_bytes);

    /* A new node cannot wait: a ring that is being founded has no figures. */
    if (verdict == LOW_LIMIT_UNKNOWN && guard->has_peers) return true;
    if (verdict != LOW_LIMIT_ABSURD) {
        set_state(guard, node, LIMIT_ACCEPTED);
        return true;
    }
    log_line(LOG_LEVEL_WARNING,
             "staying out of the ring: %s is %" PRIu64 " MiB, far below the "
             "other owners' limits, and this node's share of the data is about "
             "%" PRIu64 " MiB. Its evictions would remove keys from all nodes. "
             "Raise the limit%s, or first lower it on the other nodes.",
             name, mebibytes(limit.bytes), mebibytes(share_bytes),
             limit.id == SETTING_MAXMEMORY ? " or the container's memory" : "");
    return false;
}

/* Having no limit is worth keeping only if the container is far larger than the
 * new one. Otherwise loading the log could exceed the container. */
static bool
fits_container(struct limit last, struct limit wanted)
{
    if (last.id != SETTING_MAXMEMORY) return true;
    return last.bytes > 0 ? last.bytes <= process_memory_limit()
                          : wanted.bytes < process_memory_limit() / STEEP_TIMES;
}

/* ---- events ---- */

void
limit_guard_init(struct limit_guard *guard, struct file_lines *lines,
                 struct settings *settings, int dir_fd, bool has_peers)
{
    struct limit wanted = limit_of(settings), last;

    *guard = (struct limit_guard){.lines = lines,
                                  .dir_fd = dir_fd,
                                  .has_peers = has_peers,
                                  .state = LIMIT_UNJUDGED,
                                  .wanted = wanted,
                                  .saved = {SETTING_COUNT, 0}};
    if (!has_peers || dir_fd < 0 || !load(dir_fd, wanted.id, &last)) return;
    guard->saved = last;
    if (!is_below(wanted, last, STEEP_TIMES)) {
        guard->state = LIMIT_ACCEPTED;
    } else if (fits_container(last, wanted)) {
        guard->state = LIMIT_HELD;
        guard->held = last;
        put_in_force(settings, last);
        explain_hold(guard, false);
    }
}

uint64_t
limit_guard_pending_tier_bytes(const struct limit_guard *guard)
{
    return guard->state == LIMIT_HELD &&
                   guard->wanted.id == SETTING_DISK_MAX_BYTES
               ? guard->wanted.bytes
               : 0;
}

void
limit_guard_attach(struct limit_guard *guard, struct node *node)
{
    if (node_ring(node) != NULL) set_state(guard, node, guard->state);
}

void
limit_guard_reload(struct limit_guard *guard, struct node *node,
                   const struct settings *files)
{
    struct limit running = limit_of(node_shared(node)->settings);
    struct limit wanted = {running.id,
                           (uint64_t)settings_int(files, running.id)};
    uint64_t share_bytes;

    if (node_ring(node) == NULL) return;
    if (guard->state == LIMIT_HELD) {
        if (is_same(wanted, guard->wanted)) return;
        end_hold(guard, node, false);
    }
    guard->wanted = wanted;
    if (wanted.id != SETTING_MAXMEMORY || !is_below(wanted, running, 1) ||
        judge(node, wanted, &share_bytes) != LOW_LIMIT_ABSURD)
        return;
    guard->held = running;
    set_state(guard, node, LIMIT_HELD);
    review_hold(guard, node);
}

bool
limit_guard_tick(struct limit_guard *guard, struct node *node)
{
    struct limit running = limit_of(node_shared(node)->settings);
    int64_t now_ms = worker_env(node_worker(node, 0))->now_ms;
    bool has_heard;

    if (node_ring(node) == NULL ||
        (guard->state == LIMIT_ACCEPTED && is_same(running, guard->saved)))
        return true;
    lock_take(ring_lock(node_ring(node)));
    has_heard = has_heard_ring(ring_members(node_ring(node)));
    lock_drop(ring_lock(node_ring(node)));
    if (guard->state == LIMIT_HELD && !is_same(running, guard->held))
        end_hold(guard, node, false); /* a command has set it */
    if (!has_heard) return true;
    switch (guard->state) {
    case LIMIT_UNJUDGED: return review_first(guard, node, running);
    case LIMIT_ACCEPTED: save(guard, running, now_ms); break;
    case LIMIT_HELD:
        if (now_ms < guard->judge_ms) break;
        guard->judge_ms = now_ms + JUDGE_MS;
        review_hold(guard, node);
        break;
    }
    return true;
}

/*
 * A pull fetches one snapshot of a key at most. If the source cannot continue
 * from that, the key is still as new as the want asked for, and the next copy
 * that does not fit starts another pull.
 */
#include "repair/pull.h"

#include "base/memory.h"
#include "repair/pull_keys.h"
#include "repair/pull_snapshot.h"

enum { ANSWER_MS = 3000, POLL_MS = 2, PATIENT_MS = 30000 };
/* Half of them are for references, which rarely need a long transfer. */
enum { PULLS_MAX = 8 };

static void
finish(struct keeper *keeper, struct pull *pull, bool is_fine)
{
    pull_drop_keys(pull);
    wants_finish(keeper->replica, pull->want.id,
                 !is_fine && !pull->is_satisfied, keeper->wall_ms);
    buf_deinit(&pull->want.record);
    *pull = (struct pull){.step = PULL_IDLE};
}

/* ---- asking ---- */

/* Return another pull that fetches the same key's snapshot. A pull that has one
 * staged waits for nobody, so two cannot wait for each other. */
static const struct pull *
find_twin(const struct keeper *keeper, const struct pull *pull,
          const struct pulled_key *key)
{
    const struct pull *pulls = keeper->repair->pulls;
    uint32_t i;

    for (i = 0; i < pull->key_count; i++) {
        if (pull->keys[i]->step == SNAPSHOT_STAGED) return NULL;
    }
    for (i = 0; i < PULLS_MAX; i++) {
        const struct pulled_key *twin = pull_find_key(&pulls[i], key->key.hash);

        if (twin != NULL && twin != key && pull_is_copying(twin))
            return &pulls[i];
    }
    return NULL;
}

static bool
is_running(const struct keeper *keeper, uint64_t want_id)
{
    const struct pull *pulls = keeper->repair->pulls;
    uint32_t i = 0;

    while (i < PULLS_MAX && pulls[i].want.id != want_id)
        i++;
    return i < PULLS_MAX && pulls[i].step != PULL_QUEUED;
}

static void
ask(struct keeper *keeper, struct pull *pull)
{
    const struct pulled_key *next = pull_snapshot_next(pull);
    const struct pull *twin = next != NULL && next->step == SNAPSHOT_DUE
                                  ? find_twin(keeper, pull, next)
                                  : NULL;
    struct buf *out = &keeper->scratch;
    bool is_copying = false;
    uint32_t i;

    for (i = 0; i < pull->key_count; i++)
        is_copying |= pull_is_copying(pull->keys[i]);
    wants_set_copying(keeper->replica, pull->want.id, is_copying);
    if (twin != NULL) {
        pull_drop_keys(pull);
        pull->step = PULL_QUEUED;
        pull->awaited = twin->want.id;
        return;
    }
    out->used = 0;
    if (next != NULL) {
        pull_snapshot_ask(next, out);
    } else {
        pull_keys_ask(keeper, pull, out);
    }
    pull->step = PULL_ASKED;
    pull->request = ++keeper->request;
    pull->until_ms = keeper->now_ms + ANSWER_MS;
    if (!keeper_send(keeper, pull->want.from, FRAME_PULL, pull->request,
                     buf_bytes(out))) {
        finish(keeper, pull, false);
    }
}

/* The changes that were missing may have arrived by now. */
static void
start(struct keeper *keeper, struct pull *pull)
{
    struct replica *replica = keeper->replica;
    struct wire_reader reader = wire_reader(buf_bytes(&pull->want.record));
    enum store_outcome outcome = STORE_FULL;
    struct record wanted;

    if (record_read(&reader, &wanted)) {
        struct store_key key = store_key(replica->store, wanted.db, wanted.key);
        struct origin origin = pull_origin(pull, &key, pull->want.tenure);
        struct pulled_key *first = pull_add_key(pull, &key);

        store_lock(replica->store, key.slot);
        if (pull_may_store(keeper, key.slot)) {
            outcome = replica_merge_from(replica, &origin, &key, &wanted,
                                         keeper->wall_ms, NULL);
        }
        if (wanted.is_header && store_version(replica->store, &key) == 0)
            first->step = SNAPSHOT_DUE;
        store_unlock(replica->store, key.slot);
    }
    if (outcome == STORE_PENDING) {
        pull->step = PULL_DUE;
        pull->is_patient = keeper->now_ms < keeper->repair->patient_ms;
    } else {
        finish(keeper, pull, outcome != STORE_FULL);
    }
}

/* A pull from a silent source ends at once, so that another source is tried. On
 * a slow link, however, the pieces themselves make it seem silent again and
 * again. Pulls that follow such a failure therefore wait for their timeout. */
static void
advance(struct keeper *keeper, struct pull *pull)
{
    bool is_reachable =
        replica_health(keeper->replica, pull->want.from) & PEER_REACHABLE;
    bool is_late = keeper->now_ms >= pull->until_ms;

    if (!is_reachable && (is_late || !pull->is_patient)) {
        keeper->repair->patient_ms = keeper->now_ms + PATIENT_MS;
        finish(keeper, pull, false);
    } else if (pull->step == PULL_ASKED && is_late) {
        finish(keeper, pull, false);
    } else if (pull->step == PULL_DUE && is_reachable &&
               !transfer_holds_back(keeper, pull->want.slot)) {
        ask(keeper, pull);
    }
}

void
pull_tick(struct keeper *keeper)
{
    struct repair *repair = keeper->repair;
    uint32_t i;

    if (repair->pulls == NULL) {
        if (!wants_are_waiting(keeper->replica)) return;
        repair->pulls = mem_must_zero(PULLS_MAX * sizeof(*repair->pulls));
    }
    for (i = 0; i < PULLS_MAX; i++) {
        struct pull *pull = &repair->pulls[i];

        if (pull->step == PULL_QUEUED) {
            if (is_running(keeper, pull->awaited)) continue;
            start(keeper, pull);
        }
        if (pull->step != PULL_IDLE) advance(keeper, pull);
        while (pull->step == PULL_IDLE &&
               wants_take(keeper->replica, i >= PULLS_MAX / 2, keeper->wall_ms,
                          &pull->want)) {
            start(keeper, pull);
            if (pull->step != PULL_IDLE) advance(keeper, pull);
        }
    }
}

int64_t
pull_deadline_ms(const struct keeper *keeper)
{
    const struct pull *pulls = keeper->repair->pulls;
    int64_t deadline_ms = INT64_MAX;
    uint32_t i;

    if (wants_are_waiting(keeper->replica)) return keeper->now_ms + POLL_MS;
    for (i = 0; pulls != NULL && i < PULLS_MAX; i++) {
        if (pulls[i].step == PULL_DUE || pulls[i].step == PULL_QUEUED)
            return keeper->now_ms + POLL_MS;
        if (pulls[i].step == PULL_ASKED && pulls[i].until_ms < deadline_ms)
            deadline_ms = pulls[i].until_ms;
    }
    return deadline_ms;
}

/* ---- answers ---- */

void
pull_answer(struct keeper *keeper, uint32_t from, const struct frame *frame)
{
    struct pull *pulls = keeper->repair->pulls, *pull = NULL;
    enum pull_result result;
    struct pulled_key *next;
    uint32_t i;

    for (i = 0; pulls != NULL && i < PULLS_MAX; i++) {
        if (pulls[i].step == PULL_ASKED && pulls[i].want.from == from &&
            pulls[i].request == frame->request_id) {
            pull = &pulls[i];
        }
    }
    if (pull == NULL) return;
    transfer_received(keeper, pull->want.slot, frame->payload.size);
    next = pull_snapshot_next(pull);
    result = next != NULL
                 ? pull_snapshot_answer(keeper, pull, next, frame->payload)
                 : pull_keys_answer(keeper, pull, frame->payload);
    pull->step = PULL_DUE;
    if (result != RESULT_MORE) finish(keeper, pull, result == RESULT_DONE);
    pull_tick(keeper);
}

void
pull_free(struct keeper *keeper)
{
    struct pull *pulls = keeper->repair->pulls;
    uint32_t i;

    for (i = 0; pulls != NULL && i < PULLS_MAX; i++) {
        if (pulls[i].step != PULL_IDLE) finish(keeper, &pulls[i], false);
    }
    mem_free(pulls);
}

/*
 * A pull fetches one snapshot at most. If the source cannot continue from that,
 * the key is still as new as the want asked for, and the next copy that does
 * not fit starts another pull.
 */
#include "repair/pull.h"

#include "base/memory.h"
#include "repair/pull_serve.h"
#include "replica/merge.h"
#include "replica/wants.h"
#include "store/collection_merge.h"
#include "types/change_set.h"
#include "types/image.h"

enum { PULLS_MAX = 4, ANSWER_MS = 3000, POLL_MS = 2, PATIENT_MS = 30000 };

enum pull_step { PULL_IDLE, PULL_DUE, PULL_ASKED };

struct pull {
    enum pull_step step;
    struct want want;
    struct store_key key; /* its name is in want.record */
    uint64_t request;
    int64_t until_ms;
    bool is_patient; /* only the timeout ends it, not a silent source */
    bool has_merged_snapshot;
    uint64_t snapshot, position; /* of the copy under way; 0: none */
    struct collection copy;
    struct summary summary;
    struct piece_log pieces;
};

static void
drop_copy(struct keeper *keeper, struct pull *pull)
{
    if (pull->snapshot == 0) return;
    layout_deinit(&pull->copy);
    pull->snapshot = pull->position = 0;
    wants_set_copying(keeper->replica, pull->want.id, false);
}

static void
finish(struct keeper *keeper, struct pull *pull, bool is_fine)
{
    drop_copy(keeper, pull);
    wants_finish(keeper->replica, pull->want.id, !is_fine, keeper->wall_ms);
    buf_deinit(&pull->want.record);
    *pull = (struct pull){.step = PULL_IDLE};
}

static struct origin
origin_of(const struct pull *pull, struct stamp tenure)
{
    return (struct origin){.from = RING_NOBODY,
                           .tenure = tenure,
                           .is_adopted = pull->want.is_adopted};
}

/* ---- asking ---- */

static void
ask(struct keeper *keeper, struct pull *pull)
{
    struct store *store = keeper->replica->store;
    struct buf *out = &keeper->scratch;
    struct store_sight sight;
    bool has_copy;

    out->used = 0;
    wire_put_u16(out, (uint16_t)pull->key.slot);
    wire_put_u64(out, pull->key.hash);
    store_lock(store, pull->key.slot);
    has_copy = store_look(store, &pull->key, keeper->wall_ms, &sight) &&
               record_is_collection(&sight.record);
    wire_put_u64(out, has_copy ? sight.record.stamp.bits : 0);
    wire_put_u64(out, has_copy && sight.record.source != NULL
                          ? overlay_version(sight.record.source)
                          : 0);
    store_unlock(store, pull->key.slot);
    wire_put_u64(out, pull->snapshot);
    wire_put_u64(out, pull->position);
    pull->step = PULL_ASKED;
    pull->request = ++keeper->request;
    pull->until_ms = keeper->now_ms + ANSWER_MS;
    if (!keeper_send(keeper, pull->want.from, FRAME_PULL, pull->request,
                     buf_bytes(out))) {
        finish(keeper, pull, false);
    }
}

/* Return false if the slot takes no data now. The slot is locked. */
static bool
may_store(const struct keeper *keeper, const struct pull *pull)
{
    return keeper->slots[pull->key.slot].role != ROLE_NONE &&
           !replica_is_disk_full(keeper->replica);
}

/* The changes that were missing may have arrived by now. */
static void
start(struct keeper *keeper, struct pull *pull)
{
    struct replica *replica = keeper->replica;
    struct wire_reader reader = wire_reader(buf_bytes(&pull->want.record));
    struct origin origin = origin_of(pull, pull->want.tenure);
    enum store_outcome outcome = STORE_FULL;
    struct record header;

    if (record_read(&reader, &header)) {
        pull->key = store_key(replica->store, header.db, header.key);
        store_lock(replica->store, pull->key.slot);
        if (may_store(keeper, pull)) {
            outcome = replica_merge_from(replica, &origin, &pull->key, &header,
                                         keeper->wall_ms, NULL);
        }
        store_unlock(replica->store, pull->key.slot);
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
               !transfer_holds_back(keeper, pull->key.slot)) {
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

        if (pull->step != PULL_IDLE) advance(keeper, pull);
        while (pull->step == PULL_IDLE &&
               wants_take(keeper->replica, keeper->wall_ms, &pull->want)) {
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
        if (pulls[i].step == PULL_DUE) return keeper->now_ms + POLL_MS;
        if (pulls[i].step == PULL_ASKED && pulls[i].until_ms < deadline_ms)
            deadline_ms = pulls[i].until_ms;
    }
    return deadline_ms;
}

/* ---- answers; the slot is locked except while a piece is decoded ---- */

enum result { RESULT_FAILED, RESULT_DONE, RESULT_MORE };

/* Return true if the key may have been deleted, and its tombstone purged, since
 * it was wanted. */
static bool
may_be_purged(struct keeper *keeper, const struct pull *pull,
              struct stamp stamp)
{
    struct store *store = keeper->replica->store;
    uint64_t forgotten = store_forgotten(store, pull->key.slot).bits;

    return forgotten > pull->want.forgotten.bits && stamp.bits <= forgotten &&
           store_version(store, &pull->key) == 0;
}

static void
note_stored(struct keeper *keeper, const struct pull *pull,
            enum store_outcome outcome)
{
    if (outcome != STORE_STORED) return;
    keeper->replica->slots[pull->key.slot].brought++;
    keeper->status.keys_received++;
    atomic_fetch_add_explicit(&keeper->replica->repaired_keys, 1,
                              memory_order_relaxed);
}

static enum result
take_record(struct keeper *keeper, struct pull *pull,
            struct wire_reader *reader, bool has_more)
{
    struct origin origin = origin_of(pull, (struct stamp){wire_u64(reader)});
    enum store_outcome outcome;
    struct record record;

    if (!record_read(reader, &record) || !record_is_of_key(&record) ||
        record.db != pull->key.db || !bytes_equal(record.key, pull->key.name) ||
        may_be_purged(keeper, pull, record.stamp)) {
        return RESULT_FAILED;
    }
    outcome = replica_merge_from(keeper->replica, &origin, &pull->key, &record,
                                 keeper->wall_ms, NULL);
    note_stored(keeper, pull, outcome);
    if (outcome == STORE_FULL || outcome == STORE_PENDING) return RESULT_FAILED;
    /* LACKING: the key has changed here since the question */
    return has_more || outcome == STORE_LACKING ? RESULT_MORE : RESULT_DONE;
}

static enum result
merge_copy(struct keeper *keeper, struct pull *pull, struct stamp tenure)
{
    struct origin origin = origin_of(pull, tenure);
    struct stamp stamp = pull->copy.stamp;
    enum store_outcome outcome;

    if (!image_is_complete(&pull->copy, &pull->summary) ||
        may_be_purged(keeper, pull, stamp)) {
        return RESULT_FAILED;
    }
    outcome = replica_merge_whole(keeper->replica, &origin, &pull->key,
                                  &pull->copy, &pull->pieces, keeper->wall_ms);
    note_stored(keeper, pull, outcome);
    drop_copy(keeper, pull);
    pull->has_merged_snapshot = true;
    if (outcome == STORE_FULL) return RESULT_FAILED;
    return outcome == STORE_STORED ? RESULT_MORE : RESULT_DONE;
}

static enum result
take_piece(struct keeper *keeper, struct pull *pull, struct wire_reader *reader)
{
    struct store *store = keeper->replica->store;
    struct stamp tenure = {wire_u64(reader)};
    uint64_t snapshot = wire_u64(reader), position = wire_u64(reader);
    bool is_last = wire_u8(reader) != 0, is_first = pull->snapshot == 0,
         is_fine;
    struct bytes piece = wire_rest(reader);
    struct wire_reader image = wire_reader(piece);

    if (reader->is_bad || snapshot == 0 ||
        (!is_first && snapshot != pull->snapshot))
        return RESULT_FAILED;
    if (pull->has_merged_snapshot) return RESULT_DONE;
    pull->snapshot = snapshot;
    pull->position = position;
    if (is_first) wants_set_copying(keeper->replica, pull->want.id, true);
    store_unlock(store, pull->key.slot);
    is_fine = (!is_first || image_read_header(&image, store_pool(store),
                                              &pull->copy, &pull->summary)) &&
              change_set_run(&pull->copy, wire_rest(&image));
    store_lock(store, pull->key.slot);
    if (!is_fine || !may_store(keeper, pull)) return RESULT_FAILED;
    collection_merge_log_piece(store, &pull->key, &pull->pieces, piece,
                               is_first);
    return is_last ? merge_copy(keeper, pull, tenure) : RESULT_MORE;
}

static enum result
take_answer(struct keeper *keeper, struct pull *pull, struct bytes payload)
{
    struct wire_reader reader = wire_reader(payload);
    uint8_t kind = wire_u8(&reader);

    if (!may_store(keeper, pull)) return RESULT_FAILED;
    if (kind == PULL_PIECE) return take_piece(keeper, pull, &reader);
    if (pull->snapshot != 0) return RESULT_FAILED;
    if (kind == PULL_RECORD) return take_record(keeper, pull, &reader, false);
    if (kind == PULL_CHANGES)
        return take_record(keeper, pull, &reader, wire_u8(&reader) != 0);
    if (kind == PULL_SAME) return RESULT_DONE;
    /* An absent key was evicted or handed over. Comparing again tells which. */
    return pull->has_merged_snapshot ? RESULT_DONE : RESULT_FAILED;
}

void
pull_answer(struct keeper *keeper, uint32_t from, const struct frame *frame)
{
    struct pull *pulls = keeper->repair->pulls, *pull = NULL;
    struct store *store = keeper->replica->store;
    enum result result;
    uint32_t i;

    for (i = 0; pulls != NULL && i < PULLS_MAX; i++) {
        if (pulls[i].step == PULL_ASKED && pulls[i].want.from == from &&
            pulls[i].request == frame->request_id) {
            pull = &pulls[i];
        }
    }
    if (pull == NULL) return;
    transfer_received(keeper, pull->key.slot, frame->payload.size);
    store_lock(store, pull->key.slot);
    result = take_answer(keeper, pull, frame->payload);
    store_unlock(store, pull->key.slot);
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

/*
 * Pieces are decoded without a lock, and logged as they arrive.
 */
#include "repair/pull_snapshot.h"

#include "repair/pull_serve.h"
#include "store/collection_merge.h"
#include "types/change_set.h"
#include "types/image.h"

struct pulled_key *
pull_snapshot_next(const struct pull *pull)
{
    uint32_t i;

    for (i = 0; i < pull->key_count; i++) {
        enum snapshot_step step = pull->keys[i]->step;

        if (step == SNAPSHOT_DUE || step == SNAPSHOT_ARRIVING)
            return pull->keys[i];
    }
    return NULL;
}

void
pull_snapshot_ask(const struct pulled_key *key, struct buf *out)
{
    wire_put_u8(out, PULL_PIECE);
    wire_put_u16(out, (uint16_t)key->key.slot);
    wire_put_u64(out, key->key.hash);
    wire_put_u64(out, key->snapshot);
    wire_put_u64(out, key->position);
}

/* The slot is locked. */
static enum pull_result
complete(struct keeper *keeper, struct pull *pull, struct pulled_key *key,
         bool is_withheld)
{
    enum store_outcome outcome;

    if (!image_is_complete(&key->copy, &key->summary) ||
        pull_may_be_purged(keeper, pull, &key->key, key->copy.stamp))
        return RESULT_FAILED;
    key->step = SNAPSHOT_STAGED;
    if (is_withheld) return RESULT_MORE;
    outcome = pull_merge_copy(keeper, pull, key);
    if (outcome == STORE_FULL) return RESULT_FAILED;
    if (key != pull->keys[0]) return RESULT_MORE;
    pull->is_satisfied = true;
    return outcome == STORE_STORED ? RESULT_MORE : RESULT_DONE;
}

static bool
decode(struct store *store, struct pulled_key *key, struct bytes piece)
{
    struct wire_reader image = wire_reader(piece);
    bool is_first = key->step == SNAPSHOT_DUE;

    key->step = SNAPSHOT_ARRIVING;
    return (!is_first || image_read_header(&image, store_pool(store),
                                           &key->copy, &key->summary)) &&
           change_set_run(&key->copy, wire_rest(&image));
}

enum pull_result
pull_snapshot_answer(struct keeper *keeper, struct pull *pull,
                     struct pulled_key *key, struct bytes payload)
{
    struct store *store = keeper->replica->store;
    struct wire_reader reader = wire_reader(payload);
    bool is_first = key->step == SNAPSHOT_DUE;
    enum pull_result result = RESULT_FAILED;
    uint8_t form = wire_u8(&reader), end;
    struct bytes piece;
    uint64_t snapshot;

    if (form == PULL_ABSENT && is_first) { /* it may have become small */
        key->step = SNAPSHOT_OVER;
        return RESULT_MORE;
    }
    key->tenure.bits = wire_u64(&reader);
    snapshot = wire_u64(&reader);
    key->position = wire_u64(&reader);
    end = wire_u8(&reader);
    piece = wire_rest(&reader);
    if (form != PULL_PIECE || reader.is_bad || snapshot == 0 ||
        (!is_first && snapshot != key->snapshot) || !decode(store, key, piece))
        return RESULT_FAILED;
    key->snapshot = snapshot;
    store_lock(store, key->key.slot);
    if (pull_may_store(keeper, key->key.slot)) {
        collection_merge_log_piece(store, &key->key, &key->pieces, piece,
                                   is_first);
        result = end == PIECE_MORE
                     ? RESULT_MORE
                     : complete(keeper, pull, key, end != PIECE_LAST);
    }
    store_unlock(store, key->key.slot);
    return result;
}

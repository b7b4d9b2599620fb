#include "repair/pull_state.h"

#include "base/memory.h"
#include "repair/pull_serve.h"

struct pulled_key *
pull_find_key(const struct pull *pull, uint64_t hash)
{
    uint32_t i;

    for (i = 0; i < pull->key_count; i++) {
        if (pull->keys[i]->key.hash == hash) return pull->keys[i];
    }
    return NULL;
}

struct pulled_key *
pull_add_key(struct pull *pull, const struct store_key *key)
{
    struct pulled_key *added;

    if (pull->key_count == PULL_ASKED_KEYS_MAX) return NULL;
    added = mem_must_zero(sizeof(*added));
    buf_must_add(&added->name, key->name.data, key->name.size);
    added->key = *key;
    added->key.name = buf_bytes(&added->name);
    pull->keys = mem_must_array(pull->keys, pull->key_count + 1,
                                sizeof(struct pulled_key *));
    pull->keys[pull->key_count++] = added;
    return added;
}

bool
pull_is_copying(const struct pulled_key *key)
{
    return key->step != SNAPSHOT_NONE && key->step != SNAPSHOT_OVER;
}

void
pull_drop_copy(struct pulled_key *key)
{
    if (key->step == SNAPSHOT_ARRIVING || key->step == SNAPSHOT_STAGED)
        layout_deinit(&key->copy);
    key->step = SNAPSHOT_OVER;
}

void
pull_drop_keys(struct pull *pull)
{
    while (pull->key_count > 0) {
        struct pulled_key *key = pull->keys[--pull->key_count];

        pull_drop_copy(key);
        buf_deinit(&key->name);
        mem_free(key);
    }
    mem_free(pull->keys);
    pull->keys = NULL;
}

struct origin
pull_origin(const struct pull *pull, const struct store_key *key,
            struct stamp tenure)
{
    return (struct origin){.from = pull->want.from,
                           .tenure = tenure,
                           .is_adopted = pull->want.is_adopted &&
                                         key->hash == pull->want.hash,
                           .is_pulled = true};
}

bool
pull_may_store(const struct keeper *keeper, uint32_t slot)
{
    return keeper->slots[slot].role != ROLE_NONE &&
           !replica_is_disk_full(keeper->replica);
}

bool
pull_may_be_purged(struct keeper *keeper, const struct pull *pull,
                   const struct store_key *key, struct stamp stamp)
{
    struct store *store = keeper->replica->store;
    uint64_t forgotten = store_forgotten(store, key->slot).bits;

    return (key->hash != pull->want.hash ||
            forgotten > pull->want.forgotten.bits) &&
           stamp.bits <= forgotten && store_version(store, key) == 0;
}

void
pull_note_merged(struct keeper *keeper, uint32_t slot,
                 enum store_outcome outcome)
{
    if (outcome != STORE_STORED) return;
    keeper->replica->slots[slot].brought++;
    keeper->status.keys_received++;
    atomic_fetch_add_explicit(&keeper->replica->repaired_keys, 1,
                              memory_order_relaxed);
}

enum store_outcome
pull_merge_copy(struct keeper *keeper, struct pull *pull,
                struct pulled_key *key)
{
    struct origin origin = pull_origin(pull, &key->key, key->tenure);
    enum store_outcome outcome =
        replica_merge_whole(keeper->replica, &origin, &key->key, &key->copy,
                            &key->pieces, keeper->wall_ms);

    pull_note_merged(keeper, key->key.slot, outcome);
    pull_drop_copy(key);
    return outcome;
}

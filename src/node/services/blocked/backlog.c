#include "node/services/blocked/backlog.h"

#include "coord/txn/cross_placement.h"
#include "storage/txn/key_set.h"

void
backlog_note(struct worker *worker, struct session *session,
             const struct saved_call *command, uint32_t key)
{
    struct key_set keys = {0};

    for (uint32_t i = 0; i < command->key_count; i++) {
        struct store_key one =
            store_key(worker_shared(worker)->store, session->client.db,
                      command->args[command->first_key + i]);

        if (i == key) session->backlog_hash = one.hash;
        (void)key_set_add(&keys, &one);
    }
    cross_placement_learn_keys(worker_coord(worker), keys.keys, keys.count,
                               UINT64_MAX);
    key_set_deinit(&keys);
}

#include "system/server/trainer.h"

#include "base/feature_level.h"
#include "node/node.h"
#include "redis/command/command.h"
#include "storage/store/compression/training.h"

static void
train(void *store)
{
    training_run(store);
}

static void
wake(void *chore)
{
    chore_ask(chore);
}

struct chore *
trainer_start(struct node *node)
{
    const struct cmd_shared *shared = node_shared(node);
    struct chore *chore = chore_new(train, shared->store);

    if (chore == NULL) return NULL;
    training_start(shared->store, wake, chore);
    /* This holds while the node loads. A new node with a snapshot or dump.rdb
     * will found a ring, which has the highest feature level. */
    training_allow(shared->store,
                   node_is_new(node) || cmd_has_level(shared, FEATURE_LEVEL_8));
    return chore;
}

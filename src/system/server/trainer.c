#include "system/server/trainer.h"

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
    return chore;
}

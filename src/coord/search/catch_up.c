#include "coord/search/catch_up.h"

#include "coord/op.h"
#include "redis/command/search/definitions.h"

bool
search_may_lack_definitions(const struct coord *coord, const struct op *op)
{
    const struct cmd_shared *shared = coord->env->shared;

    return !coord_is_alone(coord) && cmd_has_search(shared) &&
           shared->catalog != NULL && !catalog_is_compared(shared->catalog) &&
           (op->search == NULL || !op->search->has_caught_up);
}

static struct outcome
ask_peers(struct coord *coord, struct op *op, enum peer_topic topic,
          struct bytes question)
{
    op_set_step(coord, op, STEP_SEARCH);
    coord->search_effects->ask_peers(coord->effects.self, topic, question,
                                     op->id);
    return outcome_none();
}

struct outcome
search_catch_up(struct coord *coord, struct op *op)
{
    char digest[sizeof(uint64_t)];

    search_of(coord, op)->stage = SEARCH_IDLE;
    op->search->has_caught_up = true;
    bytes_put_little(digest, catalog_digest(coord->env->shared->catalog),
                     sizeof(digest));
    return ask_peers(coord, op, TOPIC_CATALOG_COMPARE,
                     bytes_of(digest, sizeof(digest)));
}

struct outcome
search_publish(struct coord *coord, struct op *op, struct bytes change)
{
    search_of(coord, op)->stage = SEARCH_PUBLISHING;
    return ask_peers(coord, op, TOPIC_CATALOG_MERGE, change);
}

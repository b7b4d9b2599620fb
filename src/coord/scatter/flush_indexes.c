#include "coord/scatter/flush_indexes.h"

#include "coord/op.h"
#include "redis/command/search/definitions.h"

struct outcome
flush_indexes(struct coord *coord, struct op *op)
{
    struct buf change = {0};

    if ((op->spec->route == CMD_ROUTE_FLUSH_DB && op->db != 0) ||
        !definitions_drop(coord->env, BYTES_LIT(""), &change))
        return outcome_of(op, OUTCOME_DONE);
    op_set_step(coord, op, STEP_RETRY);
    op_set_step(coord, op, STEP_SEARCH);
    coord->search_effects->ask_peers(coord->effects.self, TOPIC_CATALOG_MERGE,
                                     buf_bytes(&change), op->id);
    buf_deinit(&change);
    return outcome_none();
}

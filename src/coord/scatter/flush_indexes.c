#include "coord/scatter/flush_indexes.h"

#include "coord/op.h"
#include "coord/search/catch_up.h"
#include "coord/search/state.h"
#include "redis/command/search/definitions.h"

struct outcome
flush_indexes(struct coord *coord, struct op *op)
{
    struct buf change = {0};
    struct outcome outcome = outcome_of(op, OUTCOME_DONE);
    bool must_ask = search_may_lack_definitions(coord, op);

    if ((op->spec->route == CMD_ROUTE_FLUSH_DB && op->db != 0) ||
        (op->search != NULL && op->search->stage == SEARCH_PUBLISHING))
        return outcome;
    if (must_ask || definitions_drop(coord->env, BYTES_LIT(""), &change)) {
        op_set_step(coord, op, STEP_RETRY);
        outcome = must_ask ? search_catch_up(coord, op)
                           : search_publish(coord, op, buf_bytes(&change));
    }
    buf_deinit(&change);
    return outcome;
}

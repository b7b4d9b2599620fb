#include "coord/scatter/split_writes.h"

#include "cluster/replication/host/pause.h"

/* A part that is split again counts through its parent. A transaction asks only
 * for its lock, which no backup may interrupt. */
bool
split_writes_admit(struct coord *coord, struct op *op)
{
    int64_t now_ms = coord_now(coord);

    if ((!op->is_write && op->cross == NULL) || op->asker.parent != NULL ||
        op_has(op, OP_IS_SPLIT))
        return true;
    if (sets_begin_split(coord->ordered.sets, now_ms)) {
        op_mark(op, OP_IS_SPLIT);
        return true;
    }
    if (op->asker.deadline_ms < now_ms + coord->timeout_ms)
        op->asker.deadline_ms = now_ms + coord->timeout_ms;
    return false;
}

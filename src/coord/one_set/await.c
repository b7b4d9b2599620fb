#include "coord/one_set/await.h"

#include "coord/one_set/waiting.h"

void
set_await_mark(const struct coord *coord, uint32_t slot, struct buf *marks)
{
    const struct set_mark *known = (const void *)marks->data;
    struct set_mark mark = {.set = sets_id(coord->ordered.sets, slot)};
    const struct local_set *local;

    for (size_t i = marks->used / sizeof(mark); i > 0; i--) {
        if (known[i - 1].set == mark.set) return;
    }
    waiting_lock(coord);
    local = sets_find(coord->ordered.sets, mark.set);
    if (local != NULL && rset_info(local->log).is_established) {
        struct rset_info info = rset_info(local->log);

        mark.run = local->run;
        mark.ticket = (struct rset_ticket){info.repairs, info.position.index};
    }
    sets_leave(coord->ordered.sets);
    buf_must_add(marks, &mark, sizeof(mark));
}

/* The connection's own writes have committed, whatever has followed them. */
static uint32_t
count_followers(const struct local_set *local, const struct set_mark *mark)
{
    uint32_t copies;

    if (local == NULL || local->run != mark->run) return 0;
    copies = local->set->quorum;
    while (rset_outcome(local->log, mark->ticket, copies + 1) == RSET_COMMITTED)
        copies++;
    return copies - 1;
}

uint32_t
set_await_count(const struct coord *coord, const struct set_mark *marks,
                size_t count)
{
    struct sets *sets = coord->ordered.sets;
    uint32_t least = RING_OWNERS_MAX;

    waiting_lock(coord);
    for (size_t i = 0; i < count; i++) {
        least = (uint32_t)min_u64(
            least, count_followers(sets_find(sets, marks[i].set), &marks[i]));
    }
    sets_await(sets, coord->env->worker);
    sets_leave(sets);
    return least;
}

/*
 * Tracks members that are reading their logs, so that reports can say so and
 * self-healing does not remove a node that is about to return.
 *
 * Only a new best counts as progress. A node that crashes at the same point of
 * every load is therefore removed like a dead one, and so is one that hangs.
 */
#include "cluster/member/inside.h"

void
members_heard_loading(struct members *members, const struct node_id *id,
                      const struct node_life *life, uint32_t progress,
                      int64_t now_ms)
{
    struct member *member = rows_find(members, id);
    struct load_attempts *attempts;

    ASSERT(progress <= MEMBER_LOADED);
    if (member == NULL || member == members->self || !rows_is_live(member) ||
        node_life_compare(&member->present, life) != 0)
        return;
    attempts = &member->loading;
    if (progress > attempts->furthest ||
        attempts->advanced_ms < member->pulse->heard_ms) {
        attempts->furthest = progress;
        attempts->advanced_ms = now_ms;
    }
    if (node_life_compare(&attempts->life, life) != 0)
        members->is_changed = true;
    attempts->life = *life;
    attempts->progress = progress;
    attempts->told_ms = now_ms;
}

void
loading_fill_view(const struct members *members, const struct member *member,
                  struct member_view *view)
{
    const struct load_attempts *attempts = &member->loading;

    /* While this node read its own log, it could hear nobody. */
    view->absent_ms = members->started_ms;
    if (view->absent_ms < view->heard_ms) view->absent_ms = view->heard_ms;
    if (view->absent_ms < attempts->advanced_ms)
        view->absent_ms = attempts->advanced_ms;
    view->loading_ms = attempts->told_ms;
    /* A load ends with that run's first gossip, or with its last link. */
    view->is_loading =
        attempts->told_ms != 0 && member->links > 0 && !member->is_removed &&
        node_life_compare(&attempts->life, &member->present) == 0 &&
        node_life_compare(&attempts->life, &member->life) != 0;
    if (view->is_loading)
        view->loaded_percent = attempts->progress * 100 / MEMBER_LOADED;
}

/*
 * members.h - remove a member without agreeing on a layout.
 */
#ifndef SUPPORT_MEMBERS_H
#define SUPPORT_MEMBERS_H

#include "base/err.h"
#include "cluster/member/inside.h"

static inline int
members_remove(struct members *members, const struct node_id *id,
               int64_t now_ms)
{
    struct member *member = rows_find(members, id);

    if (member == NULL) return ERR_UNKNOWN;
    members_step_begin(members);
    members_note_time(members, now_ms, members->wall_ms);
    rows_remove(members, member);
    members_step_end(members);
    return ERR_OK;
}

#endif

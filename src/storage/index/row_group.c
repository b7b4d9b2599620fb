/*
 * row_group.c - keep the summaries of a group's blocks, and their sum.
 */
#include "storage/index/row_group.h"

#include "base/memory.h"

bool
row_group_add_block(struct row_group *group, uint32_t number,
                    struct row_block *block)
{
    struct group_member *members;
    bool is_added;

    lock_take(&group->lock);
    if (number == group->member_count &&
        term_map_extend(&group->map, row_place(number + 1, 0)) &&
        (members = mem_try_resize(group->members,
                                  (number + 1) * sizeof(*members))) != NULL) {
        group->members = members;
        group->member_count++;
    }
    is_added = number < group->member_count;
    if (is_added)
        group->members[number] = (struct group_member){.block = block};
    lock_drop(&group->lock);
    return is_added;
}

bool
row_group_add_terms(struct row_group *group, uint32_t place,
                    struct term_list terms)
{
    uint32_t count = terms.count;
    bool is_added = true;

    while (is_added && terms.count > 0) {
        lock_take(&group->lock);
        is_added = term_map_add(&group->map, place, &terms);
        if (!is_added) term_map_remove(&group->map, place, count - terms.count);
        lock_drop(&group->lock);
    }
    return is_added;
}

static void
add_totals(struct row_totals *sum, const struct row_totals *part, int sign)
{
    sum->documents += part->documents * (uint64_t)sign;
    sum->length += part->length * (uint64_t)sign;
    sum->malformed += part->malformed * (uint64_t)sign;
}

static void
cancel_summary(struct row_group *group, uint32_t number)
{
    if (!block_set_has(&group->plain, number)) return;
    block_set_put(&group->plain, number, false);
    add_totals(&group->totals, &group->members[number].summary.totals, -1);
    group->version++;
}

void
row_group_note_change(struct row_group *group, uint32_t number, uint64_t clock)
{
    group->last_changed = group->members[number].changed = clock;
    cancel_summary(group, number);
}

void
row_group_summarize(struct row_group *group, uint32_t number, uint64_t scope,
                    const struct block_summary *summary)
{
    if (scope != group->scope || block_set_has(&group->plain, number)) return;
    group->members[number].summary = *summary;
    block_set_put(&group->plain, number, true);
    add_totals(&group->totals, &summary->totals, 1);
    if (summary->expire_ms < group->first_expire_ms)
        group->first_expire_ms = summary->expire_ms;
}

struct block_set
row_group_plain(struct row_group *group, uint64_t scope, uint64_t clock,
                int64_t now_ms)
{
    struct block_set plain = group->plain;

    if (scope == group->scope && now_ms <= group->first_expire_ms &&
        group->last_changed <= clock)
        return plain;
    group->first_expire_ms = INT64_MAX;
    BLOCKS_FOR(number, &plain) {
        const struct group_member *member = &group->members[number];

        if (scope != group->scope || now_ms > member->summary.expire_ms)
            cancel_summary(group, number);
        else if (member->summary.expire_ms < group->first_expire_ms)
            group->first_expire_ms = member->summary.expire_ms;
        if (member->changed > clock || !block_set_has(&group->plain, number))
            block_set_put(&plain, number, false);
    }
    group->scope = scope;
    return plain;
}

void
row_group_add_totals(const struct row_group *group,
                     const struct block_set *blocks, struct row_totals *totals)
{
    struct block_set others = block_set_without(group->plain, blocks);

    add_totals(totals, &group->totals, 1);
    BLOCKS_FOR(number, &others)
        add_totals(totals, &group->members[number].summary.totals, -1);
}

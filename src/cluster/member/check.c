/*
 * Assert the README's rules of eras, so that a test fails where one is broken.
 */
#include "cluster/member/inside.h"

void
members_check_install(const struct members *members, const struct layout *next)
{
    const struct member *self = members->self;

    ASSERT_RULE(1, next->era >= members_era(members));
    ASSERT_RULE(2, self->number == 0 ||
                       layout_knows(next, self->number, self->era));
}

void
members_check_row(const struct members *members, const struct member *row)
{
    const struct layout *layout = members->layout;
    const struct layout_member *entry;

    if (layout == NULL || row->number == 0) return;
    entry = layout_find(layout, row->number);
    ASSERT_RULE(3, row->era <= layout->era);
    ASSERT_RULE(3, entry != NULL ? entry->era == row->era
                                 : row->era == layout->era || row->is_removed);
}

void
members_check_grant(const struct members *members, uint32_t number,
                    uint64_t era)
{
    ASSERT_RULE(4, era == members_era(members));
    ASSERT_RULE(4, members->layout == NULL ||
                       layout_knows(members->layout, number, (uint32_t)era));
}

void
members_check_payload(const struct members *members, const struct head *head)
{
    ASSERT_RULE(5, head->era == members_era(members));
    ASSERT_RULE(
        5, head->era == 0 || head->number == 0 ||
               layout_knows(members->layout, head->number, head->claim_era));
}

#include "cluster/member/transitions.h"

#include "support/case.h"

static struct transitions seen;

/* Show member 2 in a state. Return the newest action. */
static const char *
see(enum member_health health, struct member_facts facts, int64_t began_ms)
{
    const struct member_view view = {
        .number = 2, .health = health, .facts = &facts, .began_ms = began_ms};

    transitions_see(&seen, &view, 0);
    return seen.count > 0 ? seen.list[seen.count - 1].kind->action : "";
}

CASE(transitions, follow_a_member_from_join_to_removal)
{
    const struct member_facts fresh = {.phase = MEMBER_FRESH};
    const struct member_facts joining = {.phase = MEMBER_JOINING};
    const struct member_facts returning = {.phase = MEMBER_RETURNING};
    const struct member_facts normal = {.phase = MEMBER_NORMAL};
    const struct member_facts flapping = {.phase = MEMBER_NORMAL,
                                          .is_on_probation = true};

    cr_assert_str_eq(see(MEMBER_UP, fresh, 1), "");
    cr_assert_str_eq(see(MEMBER_UP, joining, 1), "joining");
    cr_assert_str_eq(see(MEMBER_UP, normal, 1), "joined");
    cr_assert_str_eq(see(MEMBER_UP, normal, 1), "joined");
    cr_assert_str_eq(see(MEMBER_UP, returning, 2), "restarted");
    cr_assert_str_eq(see(MEMBER_SUSPECT, normal, 2), "suspect");
    cr_assert_str_eq(see(MEMBER_DOWN, normal, 2), "down");
    cr_assert_eq(seen.count, 4);
    cr_assert_str_eq(see(MEMBER_UP, returning, 3), "up");
    cr_assert_str_eq(see(MEMBER_UP, flapping, 3), "probation");
    cr_assert_str_eq(see(MEMBER_UP, normal, 3), "stable");
    for (int i = 0; i < 2 * TRANSITIONS_MAX; i++)
        (void)see(i % 2 ? MEMBER_UP : MEMBER_DOWN, normal, 3);
    cr_assert_str_eq(see(MEMBER_REMOVED, normal, 3), "removed");
    cr_assert_eq(seen.count, TRANSITIONS_MAX);
}

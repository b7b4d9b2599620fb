/*
 * R and W for every number of owners, every setting and every learner mask.
 */
#include "ring/quorum_plan.h"
#include "support/case.h"

enum { MOST = RING_OWNERS_MAX, PAIRS = (MOST + 1) * (MOST + 1) };

/* The loops run a million times, so only a failure goes to Criterion. */
#define HOLDS(condition)                                                       \
    do {                                                                       \
        if (!(condition)) cr_fatal("%s", #condition);                          \
    } while (0)

static struct quorum_pair
pair_at(uint32_t index)
{
    return (struct quorum_pair){(uint8_t)(index / (MOST + 1)),
                                (uint8_t)(index % (MOST + 1))};
}

static void
check_settings(struct quorum_settings settings)
{
    struct quorum_settings other = settings;
    struct quorum_pair own = quorum_plan_resolve(settings), usual;
    struct quorum_pair usual_set =
        quorum_plan_override(settings.ring, settings.prefix);
    struct quorum_pair own_set =
        quorum_plan_override(usual_set, settings.connection);
    uint32_t n = settings.auto_copies;

    if (n <= 3) {
        HOLDS(own.r == own_set.r && own.w == own_set.w);
        return;
    }
    other.connection = (struct quorum_pair){0};
    usual = quorum_plan_resolve(other);
    HOLDS(own.r <= n && own.w <= n && own.w >= min_u64(own_set.w, 3));
    /* What overlaps among three copies does so among more. */
    HOLDS(own_set.r + own_set.w <= 3 || own.r + own.w > n);
    HOLDS(own_set.r + usual_set.w <= 3 || own.r + usual.w > n);
    HOLDS(usual_set.r + own_set.w <= 3 || usual.r + own.w > n);
    HOLDS(own_set.w != 2 || own.w == n / 2 + 1);
    /* A failure stops only those who rely on every copy. */
    if (settings.three_is_majority && usual_set.r > 1 && usual_set.w > 1)
        HOLDS(usual.r == n / 2 + 1 && usual.w == n / 2 + 1);
    else
        HOLDS(usual_set.w < 3 || usual.w == n);
    /* The other node may be ahead, or behind, in raising the feature level. */
    other.three_is_majority = !settings.three_is_majority;
    usual = quorum_plan_resolve(other);
    HOLDS(own_set.r + usual_set.w <= 3 || own.r + usual.w > n);
    HOLDS(usual_set.r + own_set.w <= 3 || usual.r + own.w > n);

    /* Another node gets the same from a request that names them. */
    other.connection = (struct quorum_pair){quorum_plan_as_set(own.r, n),
                                            quorum_plan_as_set(own.w, n)};
    usual = quorum_plan_resolve(other);
    HOLDS(usual.r == own.r && usual.w == own.w);
}

CASE(quorum_plan, more_copies_keep_every_overlap)
{
    for (uint32_t i = 0; i < PAIRS * PAIRS * (MOST + 1); i++) {
        struct quorum_settings settings = {.prefix = pair_at(i % PAIRS),
                                           .connection =
                                               pair_at(i / PAIRS % PAIRS),
                                           .auto_copies = i / PAIRS / PAIRS};

        for (uint8_t ring = 0; ring < 9; ring++) {
            settings.ring = (struct quorum_pair){1 + ring / 3, 1 + ring % 3};
            settings.three_is_majority = false;
            check_settings(settings);
            settings.three_is_majority = true;
            check_settings(settings);
        }
    }
}

static void
check_plan(struct quorum_request request, const struct ring_set *set,
           uint32_t n)
{
    const struct ring_list list = {.count = (uint8_t)n};
    struct quorum_plan plan = quorum_plan_of(request, set, &list);
    uint32_t voters = ring_set_voters(set);
    uint64_t r = min_u64(request.quorum.r, n), w = min_u64(request.quorum.w, n);

    HOLDS(plan.read >= 1 && plan.read <= voters);
    HOLDS(plan.write >= 1 && plan.write <= voters);
    HOLDS(plan.is_current || r + w <= n);
    HOLDS(!plan.is_local || (r == 1 && !plan.is_current));
    if (plan.is_of_tenure) {
        HOLDS(request.is_at_primary);
        HOLDS(plan.read + ring_set_overlap(set) > voters);
    } else if (plan.is_current) {
        HOLDS(plan.read + set->quorum > voters);
    }
    if (voters == n && set->learners == 0) {
        HOLDS(plan.write == w && plan.is_current == (r + w > n));
        HOLDS(plan.read == r || plan.is_of_tenure || w > set->quorum);
    }
    /* Learners do not make a majority harder to reach. */
    if (set->learners != 0 && w <= n / 2 + 1)
        HOLDS(plan.write <= voters / 2 + 1);
    /* A W of all reaches the members that a division has yet to drop. */
    if (request.auto_copies >= 3 && w == n && set->learners == 0)
        HOLDS(plan.write == voters);
}

static void
check_set(struct ring_set *set, uint32_t n)
{
    for (uint32_t i = 0; i < PAIRS * 4; i++) {
        struct quorum_pair pair = pair_at(i / 4);

        if (pair.r == 0 || pair.w == 0) continue;
        set->quorum = (uint8_t)min_u64(pair.w, ring_set_voters(set) / 2 + 1);
        check_plan((struct quorum_request){.quorum = pair,
                                           .ring_w = pair.w,
                                           .auto_copies = i & 1 ? n : 0,
                                           .is_at_primary = (i & 2) != 0},
                   set, n);
    }
}

CASE(quorum_plan, reads_meet_commits_with_any_learners)
{
    struct ring_set set = {0};

    for (uint32_t members = 1; members <= MOST; members++) {
        set.members[set.member_count++] = (uint16_t)members;
        for (uint32_t mask = 0; mask + 1 < 1U << members; mask++) {
            set.learners = (uint8_t)mask;
            for (uint32_t owners = 1; owners <= members; owners++)
                check_set(&set, owners);
        }
    }
}

CASE(quorum_plan, a_read_of_one_meets_a_prefix_of_three_during_a_division)
{
    const struct ring_set set = {
        .members = {1, 2, 3, 4, 5}, .member_count = 5, .quorum = 3};
    const struct ring_list list = {.count = 3};
    struct quorum_request request = {
        .quorum = {1, 3}, .ring_w = 2, .auto_copies = 3};

    cr_assert(quorum_plan_of(request, &set, &list).read == 3);
    request.quorum.w = 2;
    cr_assert(quorum_plan_of(request, &set, &list).is_local);
}

#include "node/reports/skipped_release.h"

#include "cluster/diagnosis/finding.h"
#include "node/services/service/api.h"
#include "node/services/settings/feature.h"

#include <stdio.h>

/* By the highest feature level that each supports. */
static const char *const releases[] = {
    [FEATURE_LEVEL_ORDERED] = "0.2", [FEATURE_LEVEL_5] = "0.3",
    [FEATURE_LEVEL_6] = "0.4",       [FEATURE_LEVEL_7] = "0.5",
    [FEATURE_LEVEL_8] = "0.6",       [FEATURE_LEVEL_9] = "0.7",
    [FEATURE_LEVEL_10] = "0.8",      [FEATURE_LEVEL_11] = "0.9",
    [FEATURE_LEVEL_12] = "1.0",
};

_Static_assert(ARRAY_LEN(releases) == FEATURE_LEVEL_MAX + 1,
               "each feature level needs its release");

/* Also set `number` to the lowest number at that level, so that all nodes name
 * the same one. A member that is not reachable may be being upgraded. */
static uint32_t
find_oldest_level(struct ring *ring, uint32_t *number)
{
    uint32_t oldest = FEATURE_LEVEL_MAX;
    struct member_view view;

    lock_take(ring_lock(ring));
    for (uint32_t i = 0; members_at(ring_members(ring), i, &view); i++) {
        uint32_t level = feature_peer_level(ring, view.number);

        if (!view.is_self && view.number != RING_NOBODY &&
            view.health != MEMBER_REMOVED &&
            (ring_view_health(ring_view(ring), view.number) & PEER_REACHABLE) &&
            level >= FEATURE_LEVEL_ORDERED &&
            (level < oldest || (level == oldest && view.number < *number))) {
            oldest = level;
            *number = view.number;
        }
    }
    lock_drop(ring_lock(ring));
    return oldest;
}

void
skipped_release_check(struct worker *worker, const struct diagnosis_sink *sink)
{
    struct ring *ring = worker_ring(worker);
    uint32_t number = RING_NOBODY;
    uint32_t oldest =
        ring != NULL ? find_oldest_level(ring, &number) : FEATURE_LEVEL_MAX;
    char text[FINDING_TEXT_BYTES];

    if (oldest + 1 >= FEATURE_LEVEL_MAX) return;
    (void)snprintf(text, sizeof(text),
                   "The ring mixes releases %s and %s, which is untested. "
                   "Upgrade one release at a time: put %s on all nodes, run "
                   "'kula-ctl upgrade finalize', and only then go on.",
                   releases[oldest], releases[FEATURE_LEVEL_MAX],
                   releases[oldest + 1]);
    sink->take(sink->self, &(struct finding){.code = FINDING_RELEASE_SKIPPED,
                                             .nodes = &number,
                                             .node_count = 1,
                                             .text = text,
                                             .command = ""});
}

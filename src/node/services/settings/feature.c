/*
 * The level is a line of the ring-wide settings, so every release gossips and
 * saves it. The line's version is the level, so a merge never lowers it.
 *
 * What a member supports is a property of its running process, so it is learned
 * from the link and not from saved facts.
 */
#include "node/services/settings/feature.h"

#include "node/services/service/api.h"
#include "node/services/settings/numbered.h"
#include "node/services/settings/pairs.h"
#include "node/services/settings/state.h"

#include <stdio.h>

#define LINE_NAME "feature-level"

uint32_t
feature_level(const struct ring *ring)
{
    return atomic_load(&ring_settings(ring)->feature.level);
}

static uint32_t
level_in(struct bytes settings)
{
    uint64_t level = pairs_version_in(settings, BYTES_LIT(LINE_NAME));

    return (uint32_t)min_u64(max_u64(level, 1), FEATURE_LEVEL_MAX);
}

void
feature_propose(struct ring *ring, uint32_t level)
{
    struct buf *own = &ring_settings(ring)->agreed_text;

    if (level_in(buf_bytes(own)) < level)
        buf_must_printf(own, LINE_NAME " %u on\n", level);
}

/* feature_update() has dropped an earlier ring's lines by now. Without the new
 * ring's, a text from a node that has missed a raise would lower the level. */
void
feature_forget_other_lines(struct ring *ring)
{
    struct buf before = ring_settings(ring)->agreed_text;

    ring_settings(ring)->agreed_text = (struct buf){0};
    numbered_keep(ring, buf_bytes(&before));
    feature_propose(ring, level_in(buf_bytes(&before)));
    buf_deinit(&before);
}

/* Clients that see the level must see this too, so it cannot wait for a tick.
 */
static void
note_search_default(struct ring *ring, struct bytes settings)
{
    const struct bytes name = BYTES_LIT(DEFAULTS_LINE);
    struct bytes own = buf_bytes(&ring_settings(ring)->agreed_text);

    ring_shared(ring)->searches_by_default =
        max_u64(pairs_version_in(settings, name),
                pairs_version_in(own, name)) >= DEFAULTS_SEARCH;
}

bool
feature_update(struct ring *ring)
{
    const struct node_effects *effects = node_effects(ring_node(ring));
    struct bytes settings;
    uint64_t version = members_settings(ring_members(ring), &settings);
    bool has_ring = members_has_ring(ring_members(ring));
    uint32_t before = feature_level(ring), level, running;

    /* The lines of a ring that has yielded must not reach the other ring. */
    if (version == 0 && !has_ring) ring_settings(ring)->agreed_text.used = 0;
    if (version == 0 && ring_is_first_run(ring) &&
        members_is_alone(ring_members(ring)))
        feature_propose(ring, FEATURE_LEVEL_MAX);
    if (version == ring_settings(ring)->feature.settings_version && before != 0)
        return false;
    ring_settings(ring)->feature.settings_version = version;
    note_search_default(ring, settings);
    level = level_in(settings);
    /* A newer text may come from a node that has not heard of the raise. */
    if (level < before &&
        level_in(buf_bytes(&ring_settings(ring)->agreed_text)) >= before)
        return false;
    numbered_keep(ring, settings);
    numbered_apply(ring, level);
    if (level == before) return false;
    feature_propose(ring, level);
    running = (uint32_t)max_u64(level, FEATURE_LEVEL_FLOOR);
    /* The level falls only if an empty one-node ring yields to an older one. */
    if (effects->require_level != NULL &&
        max_u64(level, before) >= FEATURE_LEVEL_FLOOR)
        effects->require_level(effects->self, running);
    /* A restart must not take back what the new level has allowed. */
    if (has_ring && before != 0) members_flush(ring_members(ring));
    atomic_store(&ring_settings(ring)->feature.level, level);
    atomic_store(&ring_shared(ring)->feature_level, running);
    return true;
}

void
feature_note_peer(struct ring *ring, uint32_t number, uint8_t level)
{
    atomic_store(&ring_settings(ring)->feature.supported[number], level);
}

/* Return why the member prevents a raise, or NULL. */
static const char *
problem_of(const struct ring *ring, const struct member_view *view,
           uint32_t level, bool skips_down)
{
    bool is_reachable =
        ring_view_health(ring_view(ring), view->number) & PEER_REACHABLE;

    if (view->is_self || view->health == MEMBER_REMOVED ||
        (skips_down && view->health != MEMBER_UP && !is_reachable))
        return NULL;
    if (view->number == 0) return "is about to join";
    if (!is_reachable) return "is unreachable";
    return ring_settings(ring)->feature.supported[view->number] < level
               ? "runs an older release"
               : NULL;
}

bool
feature_next_blocker(const struct ring *ring, uint32_t level, bool skips_down,
                     uint32_t *index, char text[FEATURE_BLOCKER_BYTES])
{
    struct member_view view;

    while (feature_level(ring) < level &&
           members_at(ring_members(ring), (*index)++, &view)) {
        const char *problem = problem_of(ring, &view, level, skips_down);

        if (problem == NULL) continue;
        (void)snprintf(text, FEATURE_BLOCKER_BYTES, "node %u (%s:%u) %s",
                       view.number, view.facts->host, view.facts->port,
                       problem);
        return true;
    }
    return false;
}

/*
 * The level is a line of the ring-wide settings, so every release gossips and
 * saves it. The line's version is the level, so a merge never lowers it.
 *
 * What a member supports is a property of its running process, so it is learned
 * from the link and not from saved facts. A peer that sends no FEATURES frame
 * supports the lowest level of its bus protocol.
 */
#include "node/services/settings/feature.h"

#include "base/memory.h"
#include "node/services/service/api.h"
#include "node/services/settings/pairs.h"
#include "node/services/settings/quorums.h"
#include "node/services/settings/state.h"
#include "storage/store/merge/provisional.h"
#include "storage/store/stamp_time.h"

#define LINE_NAME "feature-level"
/* Its version is the time from which stamp_is_numbered() can be trusted. A ring
 * that never had a node of 0.7 has no such line. */
#define NUMBERED_NAME "numbered-stamps"

uint32_t
feature_level(const struct ring *ring)
{
    return atomic_load(&ring_shared(ring)->feature_level);
}

static uint64_t
version_in(struct bytes settings, struct bytes name)
{
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    uint64_t version;

    pairs_take(pairs, settings);
    version = pairs_version(pairs, name);
    mem_free(pairs);
    return version;
}

static uint32_t
level_in(struct bytes settings)
{
    uint64_t level = version_in(settings, BYTES_LIT(LINE_NAME));

    return (uint32_t)min_u64(max_u64(level, FEATURE_LEVEL_ORDERED),
                             FEATURE_LEVEL_MAX);
}

/* The next agreed_take publishes the line. The ring lock is held. */
static void
keep_line(struct ring *ring, uint32_t level)
{
    if (level_in(buf_bytes(&ring_settings(ring)->agreed_text)) < level)
        buf_must_printf(&ring_settings(ring)->agreed_text, LINE_NAME " %u on\n",
                        level);
}

void
feature_propose_highest(struct ring *ring)
{
    keep_line(ring, FEATURE_LEVEL_MAX);
}

void
feature_raise(struct ring *ring, int64_t wall_ms)
{
    const struct cmd_shared *shared = ring_shared(ring);
    int64_t from_ms = stamp_time_ms(shared->store, wall_ms) +
                      settings_int(shared->settings, SETTING_CLOCK_SKEW_MAX_MS);

    if (feature_level(ring) < FEATURE_LEVEL_10)
        buf_must_printf(&ring_settings(ring)->agreed_text,
                        NUMBERED_NAME " %lld on\n", (long long)from_ms);
    feature_propose_highest(ring);
}

/* Older stamps may be of 0.7's provisional writes, which must be delivered. So
 * the line is kept, and level 10 is never published without it. */
static void
withhold_numbered(struct ring *ring, uint32_t level, struct bytes settings)
{
    const struct bytes name = BYTES_LIT(NUMBERED_NAME);
    struct buf *own = &ring_settings(ring)->agreed_text;
    int64_t heard_ms = (int64_t)version_in(settings, name);
    int64_t from_ms = (int64_t)version_in(buf_bytes(own), name);

    if (heard_ms > from_ms) {
        from_ms = heard_ms;
        buf_must_printf(own, NUMBERED_NAME " %lld on\n", (long long)from_ms);
    }
    cell_withhold_numbered(ring_shared(ring)->store,
                           level >= FEATURE_LEVEL_10
                               ? stamp_next(STAMP_NEVER, from_ms, 0)
                               : STAMP_NEVER);
}

/* feature_update() has dropped an earlier ring's lines by now. Without the new
 * ring's, a text from a node that has missed a raise would lower the level. */
void
feature_forget_other_lines(struct ring *ring)
{
    struct buf *own = &ring_settings(ring)->agreed_text;
    uint64_t from_ms = version_in(buf_bytes(own), BYTES_LIT(NUMBERED_NAME));
    uint32_t level = level_in(buf_bytes(own));

    own->used = 0;
    if (from_ms != 0)
        buf_must_printf(own, NUMBERED_NAME " %lld on\n", (long long)from_ms);
    keep_line(ring, level);
}

/* Clients that see the level must see this too, so it cannot wait for a tick.
 */
static void
note_search_default(struct ring *ring, struct bytes settings)
{
    const struct bytes name = BYTES_LIT(QUORUMS_DEFAULTS_LINE);
    struct bytes own = buf_bytes(&ring_settings(ring)->agreed_text);

    ring_shared(ring)->searches_by_default =
        max_u64(version_in(settings, name), version_in(own, name)) >=
        DEFAULTS_SEARCH;
}

void
feature_update(struct ring *ring)
{
    const struct node_effects *effects = node_effects(ring_node(ring));
    struct bytes settings;
    uint64_t version = members_settings(ring_members(ring), &settings);
    bool has_ring = members_has_ring(ring_members(ring));
    uint32_t before = feature_level(ring), level;

    /* The lines of a ring that has yielded must not reach the other ring. */
    if (version == 0 && !has_ring) ring_settings(ring)->agreed_text.used = 0;
    if (version == 0 && ring_is_first_run(ring) &&
        members_is_alone(ring_members(ring)))
        feature_propose_highest(ring);
    if (version == ring_settings(ring)->feature.settings_version && before != 0)
        return;
    ring_settings(ring)->feature.settings_version = version;
    note_search_default(ring, settings);
    level = level_in(settings);
    /* A newer text may come from a node that has not heard of the raise. */
    if (level < before &&
        level_in(buf_bytes(&ring_settings(ring)->agreed_text)) >= before)
        return;
    withhold_numbered(ring, level, settings);
    if (level == before) return;
    keep_line(ring, level);
    /* The level falls only if an empty one-node ring yields to an older one. */
    if (effects->require_level != NULL && (has_ring || before != 0))
        effects->require_level(effects->self, level);
    /* After a restart, the level says whether leases may have been granted. */
    if (has_ring && before != 0) members_flush(ring_members(ring));
    atomic_store(&ring_shared(ring)->feature_level, level);
}

void
feature_note_peer(struct ring *ring, uint32_t number, uint8_t level)
{
    atomic_store(&ring_settings(ring)->feature.supported[number], level);
}

uint32_t
feature_peer_level(const struct ring *ring, uint32_t number)
{
    return atomic_load(&ring_settings(ring)->feature.supported[number]);
}

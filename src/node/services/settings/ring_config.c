/*
 * Apply ring-wide values of per-node settings.
 *
 * A process applies each version of a line once. A later CONFIG SET therefore
 * overrides it on that node, until a restart or the next ring-wide change.
 */
#include "node/services/settings/ring_config.h"

#include "base/err.h"
#include "base/memory.h"
#include "node/services/service/api.h"
#include "node/services/settings/state.h"

#include <stdio.h>

struct ring_config_key
ring_config_key(enum setting id)
{
    struct ring_config_key key;

    (void)snprintf(key.text, sizeof(key.text), "config:%s", settings_name(id));
    return key;
}

const struct pair *
ring_config_find(const struct pairs *pairs, const char *key)
{
    uint32_t i;

    for (i = 0; i < pairs->count; i++) {
        if (bytes_equal(pairs->list[i].name, bytes_str(key)))
            return &pairs->list[i];
    }
    return NULL;
}

const struct pair *
ring_config_value(const struct pairs *pairs, enum setting id,
                  struct bytes *value)
{
    const struct pair *line =
        settings_is_shared(id)
            ? ring_config_find(pairs, ring_config_key(id).text)
            : NULL;

    if (line == NULL || line->value.data[0] != '=') return NULL;
    *value = bytes_of(line->value.data + 1, line->value.size - 1);
    return line;
}

bool
ring_config_claim(struct ring *ring, enum setting id, const struct pair *line)
{
    struct applied_line *applied = &ring_settings(ring)->applied[id];
    /* Concurrent changes can share a version and differ in value. */
    uint64_t hash = ring_name_hash(line->value);

    if (line->version < applied->version ||
        (line->version == applied->version && hash == applied->hash))
        return false;
    *applied = (struct applied_line){line->version, hash};
    return true;
}

static void
apply_line(struct ring *ring, enum setting id, const struct pair *pair,
           struct bytes value)
{
    struct settings *settings = ring_shared(ring)->settings;
    const struct node_effects *effects = node_effects(ring_node(ring));
    char why[SETTING_WHY_BYTES];
    struct buf line = {0};
    bool is_claimed, is_set;

    lock_take(ring_lock(ring));
    is_claimed = ring_config_claim(ring, id, pair);
    is_set = is_claimed && settings_set(settings, id, &value, 1, why) == ERR_OK;
    lock_drop(ring_lock(ring));
    if (!is_claimed) return;
    buf_must_printf(&line, "settings: ring-wide %s ", settings_name(id));
    if (is_set) {
        effects->config_changed(effects->self, id);
        buf_must_printf(&line, "is ");
        settings_show(settings, id, &line);
    } else {
        buf_must_printf(&line, "is rejected by this node: %s", why);
    }
    buf_must_add(&line, "", 1);
    ring_log(ring, line.data);
    buf_deinit(&line);
}

void
ring_config_apply(struct ring *ring, const struct pairs *pairs)
{
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        struct bytes value;
        const struct pair *line = ring_config_value(pairs, id, &value);

        if (line != NULL) apply_line(ring, id, line, value);
    }
}

/* ring_config_apply reports errors and runs the effects later. */
static void
recall_value(struct ring *ring, enum setting id, struct bytes value)
{
    struct settings *settings = ring_shared(ring)->settings;
    struct buf own = {0}, now = {0}, line = {0};
    char why[SETTING_WHY_BYTES];

    settings_show(settings, id, &own);
    (void)!settings_set(settings, id, &value, 1, why);
    settings_show(settings, id, &now);
    if (!bytes_equal(buf_bytes(&own), buf_bytes(&now))) {
        buf_must_add(&own, "", 1);
        buf_must_add(&now, "", 1);
        buf_must_printf(&line,
                        "settings: ring-wide %s '%s' overrides this node's "
                        "'%s'; to undo that, run 'kula-ctl config unset %s'",
                        settings_name(id), now.data, own.data,
                        settings_name(id));
        buf_must_add(&line, "", 1);
        ring_log(ring, line.data);
    }
    buf_deinit(&own);
    buf_deinit(&now);
    buf_deinit(&line);
}

void
ring_config_recall(struct ring *ring)
{
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    struct bytes text, value;

    (void)members_settings(ring_members(ring), &text);
    pairs_take(pairs, text);
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (ring_config_value(pairs, id, &value) != NULL)
            recall_value(ring, id, value);
    }
    mem_free(pairs);
}

#include "node/services/settings/overrides.h"

#include "base/memory.h"
#include "cluster/diagnosis/finding.h"
#include "config/derived.h"
#include "node/services/service/api.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/ring_config.h"
#include "node/services/settings/state.h"

#include <stdio.h>

enum { TEXT_BYTES = 512, VALUE_BYTES = 160, DETAILED_MAX = 3 };

/* The result borrows from the ring, whose lock is held. The caller frees it. */
static struct pairs *
read_lines(const struct ring *ring)
{
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    struct bytes gossiped;

    (void)members_settings(ring_members(ring), &gossiped);
    pairs_take(pairs, buf_bytes(&ring_settings(ring)->agreed_text));
    pairs_take(pairs, gossiped);
    return pairs;
}

/* A later CONFIG SET of another value belongs to this node. */
static bool
keeps_applied_value(const struct ring *ring, enum setting id, struct buf *value)
{
    struct buf line = {0};
    bool keeps;

    if (ring_settings(ring)->applied[id].version == 0) return false;
    settings_show(ring_shared(ring)->settings, id, value);
    buf_must_add(&line, "=", 1);
    buf_must_add(&line, value->data, value->used);
    keeps = ring_name_hash(buf_bytes(&line)) ==
            ring_settings(ring)->applied[id].hash;
    buf_deinit(&line);
    return keeps;
}

/* Unless the result is NONE, `value` is set to the ring's. */
static enum override
find_one(const struct ring *ring, const struct pairs *pairs, enum setting id,
         struct buf *value)
{
    struct bytes text;

    value->used = 0;
    if (settings_is_shared(id)) {
        if (ring_config_value(pairs, id, &text) == NULL)
            return keeps_applied_value(ring, id, value) ? OVERRIDE_ENDED
                                                        : OVERRIDE_NONE;
        buf_must_add(value, text.data, text.size);
    } else if (agreed_has_setting(id) &&
               (ring_config_find(pairs, settings_name(id)) != NULL ||
                id == SETTING_PINNED_DATABASES)) {
        /* A value of CONFIG SET is published in the next tick. */
        settings_show(ring_shared(ring)->settings, id, value);
    } else {
        return OVERRIDE_NONE;
    }
    return settings_scope(id) == FOR_RING ? OVERRIDE_SHARED : OVERRIDE_ACTIVE;
}

void
overrides_find(struct node *node, enum override out[SETTING_COUNT])
{
    struct buf value = {0};
    struct pairs *pairs;

    memset(out, 0, SETTING_COUNT * sizeof(*out));
    if (node_ring(node) == NULL) return;
    lock_take(ring_lock(node_ring(node)));
    pairs = read_lines(node_ring(node));
    for (enum setting id = 0; id < SETTING_COUNT; id++)
        out[id] = find_one(node_ring(node), pairs, id, &value);
    lock_drop(ring_lock(node_ring(node)));
    mem_free(pairs);
    buf_deinit(&value);
}

void
overrides_forget(struct node *node, enum setting id)
{
    lock_take(ring_lock(node_ring(node)));
    ring_settings(node_ring(node))->applied[id].hash = 0;
    lock_drop(ring_lock(node_ring(node)));
}

struct quoted {
    char text[VALUE_BYTES + 3];
};

static struct quoted
quote(const struct buf *value)
{
    struct quoted out;

    (void)snprintf(out.text, sizeof(out.text), "'%.*s'",
                   (int)min_u64(value->used, VALUE_BYTES),
                   value->used > 0 ? value->data : "");
    return out;
}

static bool
has_datacenter(const struct ring *ring, struct bytes name)
{
    struct member_view view;

    for (uint32_t i = 0; members_at(ring_members(ring), i, &view); i++) {
        if (view.health != MEMBER_REMOVED &&
            bytes_equal(bytes_str(view.facts->dc), name))
            return true;
    }
    return bytes_equal(name, BYTES_LIT("none"));
}

static void
report_one(const struct ring *ring, enum setting id, enum override state,
           const struct buf *value, const struct file_value *file,
           const struct diagnosis_sink *sink)
{
    struct quoted of_file = quote(&file->text);
    const char *name = settings_name(id), *remedy;
    char command[TEXT_BYTES] = "";

    if (state == OVERRIDE_ENDED) {
        remedy = "It was unset, so a reload (SIGHUP) or a restart ends that.";
    } else if (id == SETTING_HOME_DATACENTER &&
               !has_datacenter(ring, buf_bytes(&file->text))) {
        remedy = "That data centre has no nodes, so correct the file.";
    } else if (agreed_has_setting(id)) {
        remedy = "Correct the file, or change the ring:";
        (void)snprintf(command, sizeof(command), "kula-ctl config set %s %s",
                       name, of_file.text);
    } else {
        remedy = "To return to the file, run this and then reload the nodes:";
        (void)snprintf(command, sizeof(command), "kula-ctl config unset %s",
                       name);
    }
    finding_report(sink, FINDING_FILE_OVERRIDDEN, command,
                   "The ring-wide %s %s overrides the configured %s. %s", name,
                   quote(value).text, of_file.text, remedy);
}

static void
report_all(const struct ring *ring, const struct pairs *pairs,
           const struct file_value files[SETTING_COUNT],
           const struct diagnosis_sink *sink)
{
    struct buf value = {0}, others = {0}, absent = {0};
    uint32_t count = 0;

    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        enum override state = find_one(ring, pairs, id, &value);

        if (state == OVERRIDE_NONE ||
            bytes_equal(buf_bytes(&value), buf_bytes(&files[id].text)))
            continue;
        if (files[id].is_named && count++ < DETAILED_MAX) {
            report_one(ring, id, state, &value, &files[id], sink);
        } else if (files[id].is_named) {
            buf_must_printf(&others, ", %s", settings_name(id));
        } else if (state != OVERRIDE_ENDED &&
                   !settings_is_derived(ring_shared(ring)->settings, id)) {
            buf_must_printf(&absent, ", %s %s", settings_name(id),
                            quote(&value).text);
        }
    }
    if (others.used > 0)
        finding_report(sink, FINDING_FILE_OVERRIDDEN, "kula-ctl config get",
                       "Ring-wide values also override the configured %.*s.",
                       (int)others.used - 2, others.data + 2);
    if (absent.used > 0)
        finding_report(sink, FINDING_FILES_LACK_VALUES, "",
                       "The configuration files lack these ring-wide values: "
                       "%.*s. Add them, or undo them with 'kula-ctl config'.",
                       (int)absent.used - 2, absent.data + 2);
    buf_deinit(&value);
    buf_deinit(&others);
    buf_deinit(&absent);
}

void
overrides_report(struct node *node,
                 const struct file_value files[SETTING_COUNT],
                 const struct diagnosis_sink *sink)
{
    struct pairs *pairs;

    if (node_ring(node) == NULL) return;
    lock_take(ring_lock(node_ring(node)));
    pairs = read_lines(node_ring(node));
    report_all(node_ring(node), pairs, files, sink);
    lock_drop(ring_lock(node_ring(node)));
    mem_free(pairs);
}

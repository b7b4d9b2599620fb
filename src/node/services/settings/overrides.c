#include "node/services/settings/overrides.h"

#include "base/memory.h"
#include "cluster/diagnosis/diagnosis.h"
#include "node/services/service/api.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/ring_config.h"
#include "node/services/settings/state.h"

#include <stdio.h>

enum { TEXT_BYTES = 512, VALUE_BYTES = 160 };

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
               ring_config_find(pairs, settings_name(id)) != NULL) {
        /* A value of CONFIG SET is published in the next tick. */
        settings_show(ring_shared(ring)->settings, id, value);
    } else {
        return OVERRIDE_NONE;
    }
    return OVERRIDE_ACTIVE;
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
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        out[id] = find_one(node_ring(node), pairs, id, &value);
        if (out[id] == OVERRIDE_ACTIVE && settings_scope(id) == FOR_RING)
            out[id] = OVERRIDE_NONE;
    }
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

static void
report_one(enum setting id, enum override state, const char *of_ring,
           const char *of_file, const struct diagnosis_sink *sink)
{
    const char *name = settings_name(id), *remedy;
    char text[TEXT_BYTES], command[TEXT_BYTES] = "";

    if (state == OVERRIDE_ENDED) {
        remedy = "It was unset, so a reload (SIGHUP) or a restart ends that.";
    } else if (agreed_has_setting(id)) {
        remedy = "Correct the file, or change the ring:";
        (void)snprintf(command, sizeof(command), "kula-ctl config set %s %s",
                       name, of_file);
    } else {
        remedy = "To return to the file, run this and then reload the nodes:";
        (void)snprintf(command, sizeof(command), "kula-ctl config unset %s",
                       name);
    }
    (void)snprintf(text, sizeof(text),
                   "The ring-wide %s %s overrides the configured %s. %s", name,
                   of_ring, of_file, remedy);
    sink->take(
        sink->self,
        &(struct finding){.kind = "setup", .text = text, .command = command});
}

void
overrides_report(struct node *node,
                 const struct file_value files[SETTING_COUNT],
                 const struct diagnosis_sink *sink)
{
    struct buf value = {0};
    struct pairs *pairs;

    if (node_ring(node) == NULL) return;
    lock_take(ring_lock(node_ring(node)));
    pairs = read_lines(node_ring(node));
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        enum override state;

        if (!files[id].is_named) continue;
        state = find_one(node_ring(node), pairs, id, &value);
        if (state != OVERRIDE_NONE &&
            !bytes_equal(buf_bytes(&value), buf_bytes(&files[id].text)))
            report_one(id, state, quote(&value).text,
                       quote(&files[id].text).text, sink);
    }
    lock_drop(ring_lock(node_ring(node)));
    mem_free(pairs);
    buf_deinit(&value);
}

#include "node/settings/pinned.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "node/inside.h"
#include "node/settings/agreed.h"
#include "node/settings/ring_config.h"
#include "store/moving.h"
#include "store/pinning.h"

#define NAME "pinned-databases"
static void
print_dbs(uint32_t dbs, struct buf *out)
{
    uint32_t db;

    for (db = 0; db < STORE_LOW_DBS; db++) {
        if (dbs >> db & 1)
            buf_must_printf(out, out->used > 0 ? " %u" : "%u", db);
    }
    if (dbs == 0) buf_must_printf(out, "none");
}

bool
pinned_parse(struct bytes value, uint32_t *dbs, char why[SETTING_WHY_BYTES])
{
    struct settings *trial = settings_new();
    bool is_valid;

    settings_freeze(trial);
    is_valid =
        settings_set(trial, SETTING_PINNED_DATABASES, &value, 1, why) == ERR_OK;
    if (is_valid)
        *dbs = (uint32_t)settings_int(trial, SETTING_PINNED_DATABASES);
    settings_free(trial);
    return is_valid;
}

/* Return false, leaving *dbs alone, if the ring's text has no line. */
static bool
read_line(struct bytes text, uint32_t *dbs)
{
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    char why[SETTING_WHY_BYTES];
    const struct pair *line;
    bool is_found;

    pairs_take(pairs, text);
    line = ring_config_find(pairs, NAME);
    is_found = line != NULL && pinned_parse(line->value, dbs, why);
    mem_free(pairs);
    return is_found;
}

void
pinned_show(struct node *node, uint32_t dbs)
{
    char why[SETTING_WHY_BYTES];
    struct buf text = {0};
    struct bytes value;

    if (settings_int(node->shared.settings, SETTING_PINNED_DATABASES) == dbs)
        return;
    print_dbs(dbs, &text);
    value = buf_bytes(&text);
    (void)!settings_set(node->shared.settings, SETTING_PINNED_DATABASES, &value,
                        1, why);
    log_line(LOG_LEVEL_NOTICE, "settings: " NAME " is %.*s now",
             (int)value.size, value.data);
    buf_deinit(&text);
}

/* In a ring, only entries change the keys. */
static bool
apply(struct node *node, uint32_t dbs)
{
    struct store *store = node->shared.store;
    bool is_alone = node->ring == NULL || !atomic_load(&node->ring->is_active);

    if (store_placement(store) != NULL) return true;
    if (!store_pin(store, dbs, is_alone ? REHOME_MOVE : REHOME_DROP))
        return false;
    pinned_show(node, dbs);
    return true;
}

bool
pinned_publish(struct worker *worker, uint32_t dbs)
{
    struct buf text = {0};
    bool is_taken;

    print_dbs(dbs, &text);
    is_taken = agreed_put(worker, BYTES_LIT(NAME), buf_bytes(&text));
    buf_deinit(&text);
    return is_taken;
}

/* ---- following the ring ---- */

void
pinned_start(struct node *node)
{
    const struct ring *ring = node->ring;
    uint32_t dbs =
        (uint32_t)settings_int(node->shared.settings, SETTING_PINNED_DATABASES);
    struct bytes text;

    if (ring != NULL && !ring->is_first_run) {
        if (!members_is_alone(ring->members)) dbs = 0;
        (void)members_settings(ring->members, &text);
        (void)read_line(text, &dbs);
    }
    (void)apply(node, dbs);
}

void
pinned_after_load(struct node *node)
{
    struct store *store = node->shared.store;
    int64_t wall_ms = node->shared.facts.start_wall_ms;
    uint32_t flipped = 0;

    lock_take(&node->pinned.lock);
    if (node->ring == NULL || !atomic_load(&node->ring->is_active))
        flipped = store_misplaced_dbs(store, wall_ms);
    node->pinned.is_from_log = flipped != 0;
    if (flipped != 0) {
        log_line(LOG_LEVEL_WARNING, "The log has keys that " NAME
                                    " would place elsewhere; keeping "
                                    "their databases as they were");
    }
    (void)apply(node, store_pinned_dbs(store) ^ flipped);
    lock_drop(&node->pinned.lock);
}

void
pinned_refresh(struct worker *worker)
{
    struct node *node = worker->node;
    uint32_t own, dbs = 0;
    bool has_line;

    lock_take(&node->pinned.lock);
    own = store_pinned_dbs(node->shared.store);
    ring_enter(worker, NULL);
    has_line = read_line(buf_bytes(&node->ring->agreed_text), &dbs);
    if (dbs != own && members_is_alone(node->ring->members) &&
        (!has_line || node->pinned.is_from_log)) {
        dbs = own;
        (void)pinned_publish(worker, own);
    }
    node->pinned.is_from_log = false;
    ring_leave(worker);
    (void)apply(node, dbs);
    lock_drop(&node->pinned.lock);
}

/* ---- changing it ---- */

bool
pinned_is_alone(struct worker *worker)
{
    const struct ring *ring = worker->node->ring;
    bool is_alone;

    if (ring == NULL) return true;
    ring_enter(worker, NULL);
    is_alone = members_is_alone(ring->members);
    ring_leave(worker);
    return is_alone && !atomic_load(&ring->is_active) &&
           store_placement(worker->node->shared.store) == NULL;
}

/* Other workers may have computed slots, so commands check theirs from now on.
 */
bool
pinned_set_alone(struct worker *worker, uint32_t dbs)
{
    struct node *node = worker->node;
    uint32_t old;
    bool is_set;

    lock_take(&node->pinned.lock);
    old = store_pinned_dbs(node->shared.store);
    if (dbs != old) node->shared.move_era |= 1;
    is_set = apply(node, dbs);
    if (is_set && node->ring != NULL) {
        ring_enter(worker, NULL);
        is_set = pinned_publish(worker, dbs);
        ring_leave(worker);
        if (!is_set) (void)apply(node, old);
    }
    lock_drop(&node->pinned.lock);
    return is_set;
}

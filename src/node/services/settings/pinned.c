#include "node/services/settings/pinned.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "node/services/service/api.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/ring_config.h"
#include "node/services/settings/state.h"
#include "storage/store/moving.h"
#include "storage/store/pinning.h"

#define NAME "pinned-databases"
struct pinned {
    struct lock lock; /* serializes changes; taken before all other locks */
    bool is_from_log; /* the loaded keys have overruled the setting */
};

static struct pinned *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_PINNED);
}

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

    if (settings_int(node_shared(node)->settings, SETTING_PINNED_DATABASES) ==
        dbs)
        return;
    print_dbs(dbs, &text);
    value = buf_bytes(&text);
    (void)!settings_set(node_shared(node)->settings, SETTING_PINNED_DATABASES,
                        &value, 1, why);
    log_line(LOG_LEVEL_NOTICE, "settings: " NAME " is %.*s now",
             (int)value.size, value.data);
    buf_deinit(&text);
}

/* In a ring, only entries change the keys. */
static bool
apply(struct node *node, uint32_t dbs)
{
    struct store *store = node_shared(node)->store;
    bool is_alone = node_ring(node) == NULL || !ring_is_active(node_ring(node));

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

static void
pinned_start(struct node *node, const struct node_config *config)
{
    const struct ring *ring = node_ring(node);
    uint32_t dbs =
        (uint32_t)settings_int(config->settings, SETTING_PINNED_DATABASES);
    struct bytes text;

    if (ring != NULL && !ring_is_first_run(ring)) {
        if (!members_is_alone(ring_members(ring))) dbs = 0;
        (void)members_settings(ring_members(ring), &text);
        (void)read_line(text, &dbs);
    }
    (void)apply(node, dbs);
}

void
pinned_after_load(struct node *node)
{
    struct store *store = node_shared(node)->store;
    int64_t wall_ms = node_shared(node)->facts.start_wall_ms;
    uint32_t flipped = 0;

    lock_take(&state_of(node)->lock);
    if (node_ring(node) == NULL || !ring_is_active(node_ring(node)))
        flipped = store_misplaced_dbs(store, wall_ms);
    state_of(node)->is_from_log = flipped != 0;
    if (flipped != 0) {
        log_line(LOG_LEVEL_WARNING, "The log has keys that " NAME
                                    " would place elsewhere; keeping "
                                    "their databases as they were");
    }
    (void)apply(node, store_pinned_dbs(store) ^ flipped);
    lock_drop(&state_of(node)->lock);
}

void
pinned_refresh(struct worker *worker)
{
    struct node *node = worker_node(worker);
    uint32_t own, dbs = 0;
    bool has_line;

    lock_take(&state_of(node)->lock);
    own = store_pinned_dbs(node_shared(node)->store);
    ring_enter(worker);
    has_line = read_line(
        buf_bytes(&ring_settings(node_ring(node))->agreed_text), &dbs);
    if (dbs != own && members_is_alone(ring_members(node_ring(node))) &&
        (!has_line || state_of(node)->is_from_log)) {
        dbs = own;
        (void)pinned_publish(worker, own);
    }
    state_of(node)->is_from_log = false;
    ring_leave(worker);
    (void)apply(node, dbs);
    lock_drop(&state_of(node)->lock);
}

/* ---- changing it ---- */

bool
pinned_is_alone(struct worker *worker)
{
    const struct ring *ring = worker_ring(worker);
    bool is_alone;

    if (ring == NULL) return true;
    ring_enter(worker);
    is_alone = members_is_alone(ring_members(ring));
    ring_leave(worker);
    return is_alone && !ring_is_active(ring) &&
           store_placement(worker_shared(worker)->store) == NULL;
}

/* Other workers may have computed slots, so commands check theirs from now on.
 */
bool
pinned_set_alone(struct worker *worker, uint32_t dbs)
{
    struct node *node = worker_node(worker);
    uint32_t old;
    bool is_set;

    lock_take(&state_of(node)->lock);
    old = store_pinned_dbs(node_shared(node)->store);
    if (dbs != old) node_shared(node)->move_era |= 1;
    is_set = apply(node, dbs);
    if (is_set && node_ring(node) != NULL) {
        ring_enter(worker);
        is_set = pinned_publish(worker, dbs);
        ring_leave(worker);
        if (!is_set) (void)apply(node, old);
    }
    lock_drop(&state_of(node)->lock);
    return is_set;
}

const struct service pinned_service = {
    .id = SERVICE_PINNED,
    .node_bytes = sizeof(struct pinned),
    .start = pinned_start,
};

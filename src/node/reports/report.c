/*
 * Facts of three owners are put together here: what nodes say of themselves
 * (members, under the ring's lock), what this node knows of its replica sets
 * (replication/host/summary.h), and what follows from the facts (the map, which
 * no one frees during a turn).
 *
 * A node without a ring answers as a ring of one whose slots are all its own.
 */
#include "node/reports/report.h"
#include "redis/command/refusal.h"

#include "base/memory.h"
#include "base/ticks.h"
#include "cluster/member/condition.h"
#include "cluster/replication/host/summary.h"
#include "config/ring_file.h"
#include "coord/coord.h"
#include "node/links/loading.h"
#include "node/readiness.h"
#include "node/reports/datacenters.h"
#include "node/reports/findings.h"
#include "node/reports/timing.h"
#include "node/reports/vitals.h"
#include "node/services/colocation/placement_host.h"
#include "node/services/service/api.h"
#include "node/sickness_host.h"
#include "node/topology_host.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/info/info.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/shed.h"

static const char *const phases[] = {
    [MEMBER_FRESH] = "fresh",         [MEMBER_JOINING] = "joining",
    [MEMBER_RETURNING] = "returning", [MEMBER_NORMAL] = "normal",
    [MEMBER_LEAVING] = "leaving",
};

static const char *const healths[] = {
    [MEMBER_UP] = "up",
    [MEMBER_SUSPECT] = "suspect",
    [MEMBER_DOWN] = "down",
    [MEMBER_REMOVED] = "removed",
};

static const char *const standings[] = {
    [MEMBERS_LOADING] = "loading",
    [MEMBERS_NUMBERED] = "numbered",
    [MEMBERS_CUT_OFF] = "cut-off",
    [MEMBERS_TWIN] = "twin",
};

/* What one report is made from. */
struct report {
    struct cmd_call *call;
    struct reply *reply;
    struct node *node;
    struct ring *ring;                /* NULL: alone */
    struct ring_view *view;           /* likewise */
    const struct sets_status *status; /* all zero if alone */
    struct summary_totals totals;     /* likewise */
    const struct ring_map *map;       /* NULL: alone, or not placed yet */
    struct share *shares;             /* owned; by number; NULL: not counted */
    uint32_t self;                    /* own number, once there is a map */
    uint32_t least, most;             /* copies of a slot in reach, over all */
    uint32_t pending_slots;           /* that wait for a newcomer */
};

struct share {
    uint32_t owned, first, pending; /* slots */
};

static void
report_init(struct report *report, struct cmd_call *call)
{
    static const struct sets_status no_sets;
    struct node *node = call->env->shared->host_self;

    *report = (struct report){.call = call,
                              .reply = call->reply,
                              .node = node,
                              .ring = node_ring(node),
                              .status = &no_sets};
    if (report->ring == NULL) return;
    report->view = ring_view(report->ring);
    report->status = sets_status(ring_sets(report->ring));
    report->totals = summary_totals(ring_sets(report->ring));
    report->map = ring_view_map(report->view);
    if (report->map != NULL) report->self = report->view->self;
}

/* One walk over the map instead of one per member. */
static void
count_shares(struct report *report)
{
    uint32_t slots = report->map != NULL ? ring_map_slot_count(report->map) : 0;
    uint32_t slot, run, i;

    if (slots == 0) return;
    report->shares = mem_must_zero(RING_NUMBERS * sizeof(struct share));
    report->least = RING_OWNERS_MAX;
    for (slot = 0; slot < slots; slot += run) {
        const struct ring_list *list = ring_map_list(report->map, slot);
        uint32_t there = 0;

        run = ring_map_run(report->map, slot);
        for (i = 0; i < list->count; i++) {
            uint32_t owner = list->owners[i];

            report->shares[owner].owned += run;
            there += owner == report->self ||
                     (ring_view_health(report->view, owner) & PEER_REACHABLE);
        }
        if (list->count > 0) report->shares[list->owners[0]].first += run;
        if (list->pending != RING_NOBODY) {
            const struct ring_list *target = ring_map_target(report->map, slot);

            for (i = 0; i < target->count; i++) {
                if (ring_map_is_pending(report->map, slot, target->owners[i]))
                    report->shares[target->owners[i]].pending += run;
            }
            report->pending_slots += run;
        }
        if (there < report->least) report->least = there;
        if (there > report->most) report->most = there;
    }
}

/* ---- pairs of maps ---- */

static void
put_int(struct report *report, const char *name, uint64_t value)
{
    admin_pair_int(report->reply, name, (int64_t)value);
}

static void
put_text(struct report *report, const char *name, const char *text)
{
    reply_bulk_str(report->reply, name);
    reply_bulk_str(report->reply, text);
}

static void
put_bool(struct report *report, const char *name, bool value)
{
    reply_bulk_str(report->reply, name);
    reply_bool(report->reply, value);
}

/* 64 bits that are no quantity: text. */
static void
put_bits(struct report *report, const char *name, uint64_t bits)
{
    reply_bulk_str(report->reply, name);
    reply_bulkf(report->reply, "%llu", (unsigned long long)bits);
}

static void
put_numbers(struct reply *reply, const uint16_t *numbers, uint32_t count)
{
    uint32_t i;

    reply_array(reply, count);
    for (i = 0; i < count; i++)
        reply_int(reply, numbers[i]);
}

/* ---- figures ---- */

struct figures {
    uint64_t hints, dirty, unsettled, keys, memory_bytes, ops_per_s;
};

static uint64_t
all_keys(const struct report *report)
{
    uint64_t keys = 0;
    uint32_t db;

    for (db = 0; db < STORE_DBS; db++)
        keys += store_count(report->call->store, db);
    return keys;
}

/* This node's own, which are newer than what it last told others. */
static struct figures
own_figures(const struct report *report)
{
    struct store_stats stats;
    struct figures figures = {0};

    store_stats(report->call->store, &stats);
    figures.keys = all_keys(report);
    figures.memory_bytes = stats.used_bytes;
    figures.ops_per_s =
        rates_get(&report->call->env->shared->rates, RATE_COMMANDS);
    if (report->view == NULL) return figures;
    figures.hints = report->status->hint_count;
    figures.dirty = report->totals.dirty_slots;
    figures.unsettled = report->view->unsettled;
    return figures;
}

/* Count the owned slots that wait for an absent owner because this node may
 * have lost writes. Call after count_shares. */
static uint32_t
partial_slots(const struct report *report)
{
    if (report->map == NULL || report->least >= ring_map_copies(report->map))
        return 0;
    return report->status->doubted;
}

/* ---- nodes ---- */

static bool
is_reachable(const struct report *report, const struct member_view *view)
{
    if (view->is_self) return true;
    return view->number != RING_NOBODY &&
           health_is_linked(report->ring, view->number) &&
           (ring_view_health(report->view, view->number) & PEER_REACHABLE);
}

enum { NODE_PAIRS = 32 };

static const char *
phase_of(const struct member_facts *facts)
{
    if (facts->phase == MEMBER_NORMAL && facts->is_on_probation)
        return "probation";
    return phases[facts->phase];
}

static void
put_place(struct report *report, const struct member_view *view)
{
    const struct member_facts *facts = view->facts;
    static const struct share nothing;
    const struct share *share =
        report->shares != NULL ? &report->shares[view->number] : &nothing;

    put_text(report, "datacenter", facts->dc);
    put_text(report, "rack", facts->rack);
    put_text(report, "phase", phase_of(facts));
    put_text(report, "health", healths[view->health]);
    put_bool(report, "reachable", is_reachable(report, view));
    reply_bulk_str(report->reply, "weight");
    reply_double(report->reply, facts->weight);
    put_int(report, "tokens", facts->token_count);
    put_int(report, "owns", share->owned);
    put_int(report, "first", share->first);
    put_int(report, "pending", share->pending);
}

/* The host is "" unless the node has a client-announce-address. */
static void
put_endpoint(struct report *report, const struct member_endpoint *endpoint)
{
    bool is_set = endpoint != NULL && endpoint->host[0] != '\0';

    put_text(report, "client_host", is_set ? endpoint->host : "");
    put_int(report, "client_port", is_set ? endpoint->port : 0);
    put_int(report, "client_tls_port", is_set ? endpoint->tls_port : 0);
}

static void
put_loading(struct report *report, const struct member_view *view)
{
    bool is_loading = view->is_loading;
    uint32_t percent = view->loaded_percent;

    if (view->is_self && node_shared(report->node)->loading.is_on) {
        is_loading = true;
        percent = loading_progress(report->node) * 100 / MEMBER_LOADED;
    }
    put_bool(report, "loading", is_loading);
    put_int(report, "loaded_percent", percent);
}

static void
put_member(struct report *report, const struct member_view *view,
           const char *id)
{
    const struct member_facts *facts = view->facts;
    struct figures figures = {
        .hints = facts->hint_count,
        .dirty = facts->dirty_slots,
        .unsettled = facts->unsettled_slots,
        .keys = facts->keys,
        .memory_bytes = facts->memory_bytes,
        .ops_per_s = facts->ops_per_s,
    };
    int64_t now_ms = report->call->env->now_ms;
    int64_t age_ms = now_ms - view->up_since_ms;
    char digest[RING_FILE_DIGEST_ROOM] = "";

    if (view->is_self) {
        figures = own_figures(report);
        ring_file_digest(report->call->env->shared->settings, digest);
    }
    reply_map(report->reply, NODE_PAIRS);
    put_text(report, "id", id);
    put_int(report, "number", view->number);
    put_text(report, "host", facts->host);
    put_int(report, "port", facts->port);
    put_int(report, "bus_port", facts->bus_port);
    put_place(report, view);
    put_int(report, "unsettled", figures.unsettled);
    put_int(report, "dirty_slots", figures.dirty);
    put_int(report, "hints", figures.hints);
    put_int(report, "keys", figures.keys);
    put_int(report, "memory_bytes", figures.memory_bytes);
    put_int(report, "ops_per_s", figures.ops_per_s);
    put_text(report, "version", facts->version);
    put_int(report, "age_s", age_ms > 0 ? (uint64_t)age_ms / 1000 : 0);
    put_bool(report, "self", view->is_self);
    put_text(report, "name", view->extras != NULL ? view->extras->name : "");
    put_int(report, "tls_port",
            view->extras != NULL ? view->extras->tls_port : 0);
    put_endpoint(report, view->endpoint);
    put_loading(report, view);
    put_text(report, "ring_file", digest);
}

/* A node without a ring: it owns all slots, and misses nothing. */
static void
put_alone(struct report *report)
{
    const struct cmd_shared *shared = report->call->env->shared;
    uint32_t slots = store_slot_count(report->call->store);
    int64_t age_ms = report->call->env->host_ms - shared->facts.start_wall_ms;
    struct member_facts facts = {
        .port = (uint16_t)settings_main_port(shared->settings),
        .weight = 1,
        .phase = MEMBER_NORMAL,
        .version = KULA_VERSION,
    };
    struct member_extras extras = {
        .tls_port = (uint16_t)settings_int(shared->settings, SETTING_TLS_PORT)};
    struct member_view view = {.facts = &facts,
                               .extras = &extras,
                               .up_since_ms =
                                   report->call->env->now_ms - age_ms,
                               .is_self = true};
    struct share share = {.owned = slots, .first = slots};

    report->shares = &share;
    put_member(report, &view, shared->facts.run_id);
    report->shares = NULL;
}

/* A removed member stays in the owner lists until its successor is filled. */
static bool
has_departed(const struct report *report, const struct member_view *view)
{
    return view->health == MEMBER_REMOVED && !view->is_self &&
           (report->shares == NULL || report->shares[view->number].owned == 0);
}

static void
put_nodes(struct report *report)
{
    bool is_brief = report->call->arg_count > 1; /* REPORT_BRIEF_STATUS */
    size_t place = reply_defer(report->reply);
    struct member_view view;
    char id[NODE_ID_HEX];
    uint32_t count = 0;

    if (report->ring == NULL) {
        put_alone(report);
        reply_set_array(report->reply, place, 1);
        return;
    }
    lock_take(ring_lock(report->ring));
    for (uint32_t i = 0; members_at(ring_members(report->ring), i, &view);
         i++) {
        if (has_departed(report, &view)) continue;
        if (is_brief && !view.is_self && view.health == MEMBER_UP &&
            is_reachable(report, &view))
            continue;
        node_id_hex(&view.id, id);
        put_member(report, &view, id);
        count++;
    }
    lock_drop(ring_lock(report->ring));
    reply_set_array(report->reply, place, count);
}

/* ---- the map ---- */

static const char *
ring_name(const struct report *report)
{
    return report->ring != NULL ? ring_link(report->ring)->name : "";
}

enum { FACT_PAIRS = 7 };

/* What the whole ring agrees on. */
static void
put_facts(struct report *report)
{
    const struct ring_view *view = report->view;
    bool is_strict = view != NULL && view->is_strict;
    uint64_t hash = report->map != NULL ? ring_map_hash(report->map) : 0;

    put_text(report, "name", ring_name(report));
    put_int(report, "slots", store_slot_count(report->call->store));
    put_int(report, "replicas", topology_host_copies(report->ring));
    put_int(report, "read_quorum", view != NULL ? view->read_quorum : 1);
    put_int(report, "write_quorum", view != NULL ? view->write_quorum : 1);
    put_text(report, "quorum_mode", is_strict ? "strict" : "sloppy");
    reply_bulk_str(report->reply, "map_hash");
    reply_bulkf(report->reply, "%016llx", (unsigned long long)hash);
}

static bool
is_same_list(const struct ring_list *a, const struct ring_list *b)
{
    return a->count == b->count && a->pending == b->pending &&
           !memcmp(a->owners, b->owners, a->count * sizeof(a->owners[0]));
}

/* [from, to, [owners], pending] for each run of slots with one list. */
static void
put_ranges(struct report *report)
{
    const struct ring_map *map = report->map;
    uint32_t slots = map != NULL ? ring_map_slot_count(map) : 0;
    size_t place = reply_defer(report->reply);
    uint32_t from = 0, count = 0, to;

    for (to = 1; to <= slots; to++) {
        const struct ring_list *list = ring_map_list(map, from);

        if (to < slots && is_same_list(list, ring_map_list(map, to))) continue;
        reply_array(report->reply, 4);
        reply_int(report->reply, from);
        reply_int(report->reply, to - 1);
        put_numbers(report->reply, list->owners, list->count);
        reply_int(report->reply, list->pending);
        count++;
        from = to;
    }
    reply_set_array(report->reply, place, count);
}

/* [from, to, number] for each run of slots with one primary; 0: unknown. */
static void
put_primaries(struct report *report)
{
    uint32_t slots = report->ring != NULL && report->map != NULL
                         ? ring_map_slot_count(report->map)
                         : 0;
    size_t place = reply_defer(report->reply);
    uint32_t count = 0;

    for (uint32_t slot = 0; slot < slots; count++) {
        uint32_t from = slot++;
        uint32_t primary = sets_primary(ring_sets(report->ring), from);

        while (slot < slots &&
               sets_primary(ring_sets(report->ring), slot) == primary)
            slot++;
        reply_array(report->reply, 3);
        reply_int(report->reply, from);
        reply_int(report->reply, slot - 1);
        reply_int(report->reply, primary);
    }
    reply_set_array(report->reply, place, count);
}

static uint32_t
member_count(const struct report *report)
{
    struct member_view view;
    uint32_t count = 0, i;

    if (report->ring == NULL) return 1;
    lock_take(ring_lock(report->ring));
    for (i = 0; members_at(ring_members(report->ring), i, &view); i++) {
        if (view.health != MEMBER_REMOVED) count++;
    }
    lock_drop(ring_lock(report->ring));
    return count;
}

static void
put_map(struct report *report)
{
    reply_map(report->reply, FACT_PAIRS + 3);
    put_facts(report);
    put_int(report, "members", member_count(report));
    reply_bulk_str(report->reply, "ranges");
    put_ranges(report);
    reply_bulk_str(report->reply, "primaries");
    put_primaries(report);
}

/* ---- one slot ---- */

static const struct ring_list *
list_of(const struct report *report)
{
    uint32_t slot = report->call->key.slot;

    if (report->map == NULL) return NULL;
    return ring_map_list(report->map, slot);
}

static void
put_owners(struct report *report)
{
    const struct ring_list *list = list_of(report);
    uint16_t reachable[RING_OWNERS_MAX] = {0};
    uint32_t count = 0, i;

    if (report->view == NULL) list = NULL;
    for (i = 0; list != NULL && i < list->count; i++) {
        uint32_t number = list->owners[i];

        if (number == report->self ||
            ring_view_health(report->view, number) & PEER_REACHABLE) {
            reachable[count++] = list->owners[i];
        }
    }
    reply_bulk_str(report->reply, "owners");
    put_numbers(report->reply, list != NULL ? list->owners : NULL,
                list != NULL ? list->count : 0);
    reply_bulk_str(report->reply, "reachable");
    put_numbers(report->reply, reachable, count);
}

static void
put_standins(struct report *report)
{
    uint16_t numbers[RING_OWNERS_MAX];
    uint32_t count = 0;

    if (report->map != NULL) {
        count = ring_map_standins(report->map, report->call->key.slot, numbers,
                                  RING_OWNERS_MAX);
    }
    reply_bulk_str(report->reply, "standins");
    put_numbers(report->reply, numbers, count);
}

static struct summary_set
set_of(const struct report *report)
{
    if (report->ring == NULL || atomic_load(&report->view->is_alone))
        return (struct summary_set){.is_settled = true};
    return summary_of_slot(ring_sets(report->ring), report->call->key.slot);
}

/* Owners of the slot that may lack what was written to it here. */
static void
put_dirty_targets(struct report *report)
{
    struct summary_set set = set_of(report);

    reply_bulk_str(report->reply, "dirty");
    put_numbers(report->reply, set.dirty, set.dirty_count);
}

enum { SLOT_PAIRS = 11 };

static void
put_slot(struct report *report)
{
    uint32_t slot = report->call->key.slot, primary = RING_NOBODY;
    const struct ring_list *list = list_of(report);
    struct summary_set set = set_of(report);
    struct store *store = report->call->store;
    struct stamp repaired;
    uint32_t entries;

    if (list != NULL) primary = ring_primary(report->ring, slot);
    store_lock(store, slot);
    repaired = store_repaired(store, slot);
    entries = store_slot_entries(store, slot);
    store_unlock(store, slot);
    reply_map(report->reply, SLOT_PAIRS);
    put_int(report, "slot", slot);
    put_owners(report);
    put_standins(report);
    put_int(report, "pending", list != NULL ? list->pending : RING_NOBODY);
    put_int(report, "primary", primary);
    reply_bulk_str(report->reply, "tenure");
    reply_map(report->reply, 3);
    put_bits(report, "stamp", set.tenure);
    put_int(report, "holder", set.holder);
    put_text(report, "state",
             set.has_committed  ? "held"
             : set.holds_tenure ? "open"
                                : "none");
    put_bool(report, "settled", set.is_settled);
    put_dirty_targets(report);
    put_int(report, "entries", entries);
    put_bits(report, "repaired_through", repaired.bits);
}

/* ---- hints, repair ---- */

/* Write the peers that have hints waiting, or else those with dirty slots. */
static void
put_peers(struct report *report, bool is_hints)
{
    size_t place = reply_defer(report->reply);
    uint32_t number, count = 0;

    for (number = 1; report->ring != NULL && number < RING_NUMBERS; number++) {
        struct summary_peer peer =
            summary_of_peer(ring_sets(report->ring), number);
        uint64_t amount = is_hints ? peer.hints : peer.dirty_slots;

        if (amount == 0) continue;
        reply_map(report->reply, 2);
        put_int(report, "number", number);
        put_int(report, is_hints ? "count" : "slots", amount);
        count++;
    }
    reply_set_array(report->reply, place, count);
}

static void
put_hints(struct report *report)
{
    int64_t oldest_ms = report->totals.oldest_hint_ms;

    reply_map(report->reply, 7);
    put_int(report, "total", report->status->hint_count);
    put_int(report, "bytes", report->status->hint_bytes);
    put_int(report, "max_bytes",
            report->view != NULL ? metric_get(&report->view->hints_max_bytes)
                                 : 0);
    put_bits(report, "oldest",
             oldest_ms != 0 ? stamp_next(STAMP_NEVER, oldest_ms, 0).bits : 0);
    put_int(report, "oldest_ms", (uint64_t)oldest_ms);
    reply_bulk_str(report->reply, "targets");
    put_peers(report, true);
    reply_bulk_str(report->reply, "dirty");
    put_peers(report, false);
}

static uint64_t
repaired_keys(const struct sets_status *status)
{
    return status->repair.keys_received + status->repair.keys_removed;
}

static void
put_repair(struct report *report)
{
    /* Of mechanisms that earlier releases had. */
    static const char *const retired[] = {"read_repairs", "short_tenures",
                                          "short_settles", "tenures_lost",
                                          "stale_writes"};
    const struct sets_status *status = report->status;
    int64_t ago_ms = report->call->env->now_ms - status->last_round_ms;
    struct store_ring_stats stats;
    uint32_t i;

    store_ring_stats(report->call->store, &stats);
    reply_map(report->reply, 15 + ARRAY_LEN(retired));
    put_bool(report, "comparing", report->totals.is_repairing);
    put_int(report, "rounds", status->rounds);
    admin_pair_int(report->reply, "last_round_ago_ms",
                   status->rounds == 0 ? -1 : (ago_ms > 0 ? ago_ms : 0));
    put_int(report, "slots_differing", status->repair.slots_differing);
    put_int(report, "keys_sent", status->repair.keys_sent);
    put_int(report, "keys_received", status->repair.keys_received);
    put_int(report, "bytes_sent", status->sent_bytes);
    put_int(report, "waiting_settle", status->unsettled);
    put_int(report, "waiting_tenure", report->totals.leaderless);
    put_int(report, "repaired_keys", repaired_keys(status));
    put_int(report, "repair_bytes", status->sent_bytes);
    put_int(report, "record_bytes", status->repair.record_bytes);
    put_int(report, "tenures_taken", status->elections);
    for (i = 0; i < ARRAY_LEN(retired); i++)
        put_int(report, retired[i], 0);
    put_int(report, "conflicts", stats.conflicts);
    reply_bulk_str(report->reply, "dirty");
    put_peers(report, false);
}

/* ---- the verdict's inputs ---- */

static const char *
standing(struct report *report, uint32_t *majority)
{
    enum member_standing standing;

    *majority = 1;
    if (report->ring == NULL) return "alone";
    lock_take(ring_lock(report->ring));
    standing = members_standing(ring_members(report->ring));
    *majority = members_majority(ring_members(report->ring));
    lock_drop(ring_lock(report->ring));
    return standings[standing];
}

static void
put_status(struct report *report)
{
    struct figures figures = own_figures(report);
    uint32_t majority;
    const char *state = standing(report, &majority);

    const struct cmd_env *env = report->call->env;
    struct write_refusal refusal = refusal_find(env);
    struct buf policy = {0};

    if (report->ring == NULL) report->least = report->most = 1;
    reply_map(report->reply, FACT_PAIRS + 27 + DATACENTERS_PAIRS);
    put_facts(report);
    put_bool(report, "enabled", report->ring != NULL);
    put_text(report, "standing", state);
    put_bool(report, "loading",
             atomic_load_explicit(&report->call->env->shared->is_loading,
                                  memory_order_relaxed));
    put_int(report, "number", report->self);
    put_int(report, "members", member_count(report));
    put_int(report, "majority", majority);
    put_int(report, "copies_wanted",
            topology_host_copies_wanted(report->ring, report->map));
    put_int(report, "copies_least", report->least);
    put_int(report, "copies_most", report->most);
    put_int(report, "pending", report->pending_slots);
    put_int(report, "unsettled", figures.unsettled);
    put_int(report, "dirty_slots", figures.dirty);
    put_int(report, "hints", figures.hints);
    put_int(report, "max_memory_bytes",
            (uint64_t)settings_int(env->shared->settings, SETTING_MAXMEMORY));
    settings_show(env->shared->settings, SETTING_MAXMEMORY_POLICY, &policy);
    reply_bulk_str(report->reply, "maxmemory_policy");
    reply_bulk(report->reply, buf_bytes(&policy));
    buf_deinit(&policy);
    put_int(report, "eviction_rules_digest",
            policy_digest(policy_rules(env->shared->store)));
    put_text(report, "refuses_writes",
             refusal.text != NULL ? refusal.text : "");
    reply_bulk_str(report->reply, "nodes");
    put_nodes(report);
    put_int(report, "partial_slots", partial_slots(report));
    put_int(report, "moves_restored_keys",
            report->ring != NULL && placement_host_is_rescuing(report->node));
    datacenters_status(report->ring, report->reply);
    reply_bulk_str(report->reply, "findings");
    findings_reply(report->node, refusal.code, report->reply);
    reply_bulk_str(report->reply, "vitals");
    vitals_reply(report->node, report->reply);
    topology_host_status(report->ring, report->reply);
    reply_bulk_str(report->reply, "notes");
    findings_reply_notes(report->node, report->reply);
    put_text(report, "refusal_code", finding_refusal_name(refusal.code));
}

/* ---- INFO ---- */

static void
line(struct report *report, const char *name, uint64_t value)
{
    buf_must_printf(&report->call->env->scratch, "%s:%llu\r\n", name,
                    (unsigned long long)value);
}

static void
info_members(struct report *report)
{
    uint32_t counts[MEMBER_REMOVED + 1] = {0}, joining = 0, i;
    uint32_t probation = 0, sick = 0, loading = 0, lagging = 0;
    struct member_view view;

    if (report->ring == NULL) {
        counts[MEMBER_UP] = 1;
    } else {
        lock_take(ring_lock(report->ring));
        for (i = 0; members_at(ring_members(report->ring), i, &view); i++) {
            counts[view.health]++;
            if (view.health == MEMBER_REMOVED) continue;
            if (view.facts->phase == MEMBER_JOINING) joining++;
            if (view.facts->is_on_probation) probation++;
            loading += view.is_loading;
            sick += members_condition(ring_members(report->ring), view.number)
                        .cause != SICK_NONE;
            lagging += sickness_host_sees_lag(report->ring, view.number);
        }
        lock_drop(ring_lock(report->ring));
    }
    line(report, "ring_nodes_up", counts[MEMBER_UP]);
    line(report, "ring_nodes_suspect", counts[MEMBER_SUSPECT]);
    line(report, "ring_nodes_down", counts[MEMBER_DOWN]);
    line(report, "ring_nodes_removed", counts[MEMBER_REMOVED]);
    line(report, "ring_nodes_joining", joining);
    line(report, "ring_nodes_on_probation", probation);
    line(report, "ring_nodes_sick", sick);
    line(report, "ring_nodes_loading", loading);
    line(report, "ring_nodes_lagging", lagging);
}

static void
info_gossip(struct report *report)
{
    struct member_stats stats = {0};

    if (report->ring != NULL) {
        lock_take(ring_lock(report->ring));
        members_stats(ring_members(report->ring), &stats);
        lock_drop(ring_lock(report->ring));
    }
    line(report, "gossip_frames_sent", stats.frames_sent);
    line(report, "gossip_bytes_sent", stats.bytes_sent);
    line(report, "gossip_bad_frames", stats.bad_frames);
    line(report, "gossip_suspicions", stats.suspicions);
    line(report, "gossip_downs", stats.downs);
    line(report, "gossip_refutations", stats.refutations);
    line(report, "bus_refusals",
         report->ring != NULL
             ? metric_get(&bus_failures(report->ring)->refusals)
             : 0);
    line(report, "bus_links_lost",
         report->ring != NULL
             ? metric_get(&bus_failures(report->ring)->links_lost)
             : 0);
}

/* Sums over the workers' coordinators. */
static void
info_coord(struct report *report)
{
    static const struct {
        const char *name;
        size_t at;
    } rows[] = {
        {"coordinator_local", offsetof(struct coord_stats, ops_local)},
        {"coordinator_remote", offsetof(struct coord_stats, ops_remote)},
        {"coordinator_throttled", offsetof(struct coord_stats, throttled)},
        {"coordinator_served", offsetof(struct coord_stats, ops_served)},
        {"quorum_failures", offsetof(struct coord_stats, noquorum)},
        {"uncertain_writes", offsetof(struct coord_stats, uncertain)},
        {"retries", offsetof(struct coord_stats, retries)},
        {"exec_spanning", offsetof(struct coord_stats, exec_spanning)},
        {"cross_transactions",
         offsetof(struct coord_stats, cross_transactions)},
        {"transaction_restarts",
         offsetof(struct coord_stats, transaction_restarts)},
        {"transactions_recovered",
         offsetof(struct coord_stats, transactions_recovered)},
        {"hedged_reads", offsetof(struct coord_stats, hedged_reads)},
        {"sloppy_reads", offsetof(struct coord_stats, sloppy_reads)},
        {"sloppy_writes", offsetof(struct coord_stats, sloppy_writes)},
        {"abandoned_connections", offsetof(struct coord_stats, abandoned)},
    };
    uint32_t i, worker;

    for (i = 0; i < ARRAY_LEN(rows); i++) {
        uint64_t sum = 0;

        for (worker = 0; worker < node_worker_count(report->node); worker++) {
            struct coord *coord =
                worker_coord(node_worker(report->node, worker));

            if (coord == NULL) continue;
            sum += metric_get((
                const _Atomic uint64_t *)(const void *)((const char *)
                                                            coord_stats(coord) +
                                                        rows[i].at));
        }
        line(report, rows[i].name, sum);
    }
}

static void
info_locality(struct report *report)
{
    uint64_t reads = 0, local = 0, bytes = 0, cross_rack = 0;

    for (uint32_t i = 0; i < node_worker_count(report->node); i++) {
        const struct worker *worker = node_worker(report->node, i);

        if (worker_coord(worker) == NULL || worker_bus(worker) == NULL)
            continue;
        local += coord_stats(worker_coord(worker))->local_reads;
        reads += coord_stats(worker_coord(worker))->reads;
        cross_rack += worker_bus(worker)->cross_rack_bytes;
        bytes += worker_bus(worker)->received_bytes;
    }
    line(report, "owner_reads", reads);
    line(report, "local_reads", local);
    line(report, "local_reads_percent",
         100 * min_u64(local, reads) / max_u64(reads, 1));
    line(report, "read_leases_refused", report->status->refused_leases);
    line(report, "read_lease_held_commits", report->status->held_commits);
    line(report, "bus_input_bytes", bytes);
    line(report, "cross_rack_input_bytes", cross_rack);
}

static void
info_sets(struct report *report)
{
    /* Of mechanisms that earlier releases had. */
    static const char *const retired[] = {"fetches",      "read_repairs",
                                          "loans",        "hedged_wins",
                                          "stale_writes", "short_tenures"};
    const struct sets_status *status = report->status;
    uint32_t i;

    line(report, "replica_sets", status->count);
    line(report, "replica_sets_led", status->led);
    line(report, "replica_set_elections", status->elections);
    line(report, "replica_set_locked_usec",
         (uint64_t)((double)status->locked_ticks / ticks_per_us));
    line(report, "replica_set_takeovers", status->takeovers);
    line(report, "replica_set_helped_lanes", 0); /* for old dashboards */
    line(report, "replica_set_repairs", status->repairs);
    line(report, "replica_set_backlog_bytes", status->backlog_bytes);
    line(report, "transactions_prepared", report->totals.prepares.count);
    line(report, "transactions_stuck", report->totals.prepares.stuck);
    line(report, "copies_sent", report->totals.entries_sent);
    line(report, "copies_taken", report->totals.entries_applied);
    line(report, "quorum_wait_ms", status->waited_ms);
    line(report, "standin_writes", status->standin_writes);
    line(report, "hints_sent", status->hints_sent);
    line(report, "hints_taken", status->hints_taken);
    line(report, "hints_delivered", status->hints_delivered);
    line(report, "hints_pending_count", status->hint_count);
    line(report, "hints_pending_bytes", status->hint_bytes);
    line(report, "repair_keys", repaired_keys(status));
    line(report, "repair_bytes", status->sent_bytes);
    line(report, "repair_record_bytes", status->repair.record_bytes);
    for (i = 0; i < ARRAY_LEN(retired); i++)
        line(report, retired[i], 0);
}

static void
info_tombstones(struct report *report)
{
    struct shed_stats stats = shed_stats(report->call->store);

    line(report, "tombstone_bytes", stats.dead_bytes + stats.receipt_bytes);
    line(report, "element_stamp_bytes", stats.mark_bytes);
    line(report, "tombstones_shed", stats.shed_count);
    line(report, "late_writes_evicted", stats.late_evicted);
    line(report, "late_writes_kept", stats.late_kept);
}

static void
info_replica(struct report *report)
{
    const struct ring_view *view = report->view;
    struct figures figures = own_figures(report);
    uint32_t slots = store_slot_count(report->call->store);
    struct store_ring_stats stats;

    store_ring_stats(report->call->store, &stats);
    line(report, "ring_owned",
         report->ring == NULL     ? slots
         : report->shares != NULL ? report->shares[report->self].owned
                                  : 0);
    line(report, "ring_pending", report->pending_slots);
    line(report, "ring_unsettled", figures.unsettled);
    line(report, "ring_partial_slots", partial_slots(report));
    line(report, "ring_dirty_slots", figures.dirty);
    line(report, "replication_n", topology_host_copies(report->ring));
    line(report, "replication_r", view != NULL ? view->read_quorum : 1);
    line(report, "replication_w", view != NULL ? view->write_quorum : 1);
    line(report, "conflicts", stats.conflicts);
    line(report, "siblings_lost", stats.siblings_lost);
    info_tombstones(report);
    line(report, "conditional_writes_safe",
         view != NULL && atomic_load(&view->is_conditional_safe));
}

static void
put_info(struct report *report)
{
    buf_must_printf(&report->call->env->scratch, "ring_name:%s\r\n",
                    ring_name(report));
    line(report, "ring_enabled", report->ring != NULL);
    line(report, "ring_ready", readiness_obstacle(report->node) == NULL);
    info_members(report);
    info_gossip(report);
    info_replica(report);
    info_sets(report);
    info_locality(report);
    datacenters_info(report->ring, &report->call->env->scratch);
    info_coord(report);
    timing_info(worker_of_call(report->call), &report->call->env->scratch);
    vitals_info(report->node, &report->call->env->scratch);
}

void
report_ring(struct cmd_call *call, enum cmd_ring_report what)
{
    struct report report;

    report_init(&report, call);
    switch (what) {
    case CMD_RING_NODES:
        count_shares(&report);
        put_nodes(&report);
        break;
    case CMD_RING_MAP: put_map(&report); break;
    case CMD_RING_SLOT: put_slot(&report); break;
    case CMD_RING_OWNERS:
        put_owners(&report);
        put_dirty_targets(&report);
        break;
    case CMD_RING_HINTS: put_hints(&report); break;
    case CMD_RING_REPAIR: put_repair(&report); break;
    case CMD_RING_STATUS:
        count_shares(&report);
        put_status(&report);
        break;
    case CMD_RING_INFO:
        count_shares(&report);
        put_info(&report);
        break;
    }
    mem_free(report.shares);
}

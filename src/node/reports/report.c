#include "node/reports/report.h"
#include "redis/command/refusal.h"

#include "base/memory.h"
#include "cluster/replication/host/summary.h"
#include "config/ring_file.h"
#include "node/links/loading.h"
#include "node/reports/datacenters.h"
#include "node/reports/findings.h"
#include "node/reports/report_data.h"
#include "node/reports/report_info.h"
#include "node/reports/vitals.h"
#include "node/services/colocation/placement_host.h"
#include "node/services/service/api.h"
#include "node/topology_host.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/info/info.h"
#include "redis/command/server/save_rules.h"
#include "storage/store/eviction/policy.h"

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
        figures = report_own_figures(report);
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

/* See REPORT_BRIEF_STATUS. */
static bool
is_brief(const struct report *report)
{
    return report->call->arg_count > 1;
}

static void
put_nodes(struct report *report)
{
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
        if (is_brief(report) && !view.is_self && view.health == MEMBER_UP &&
            is_reachable(report, &view))
            continue;
        node_id_hex(&view.id, id);
        put_member(report, &view, id);
        count++;
    }
    lock_drop(ring_lock(report->ring));
    reply_set_array(report->reply, place, count);
}

/* Events still mention departed members by number, and the console names them.
 */
static void
put_removed_names(struct report *report)
{
    struct member_view view;
    uint32_t count = 0;
    size_t place;

    if (report->ring == NULL || is_brief(report)) {
        reply_array(report->reply, 0);
        return;
    }
    place = reply_defer(report->reply);
    lock_take(ring_lock(report->ring));
    for (uint32_t i = 0; members_at(ring_members(report->ring), i, &view);
         i++) {
        if (view.health != MEMBER_REMOVED || view.extras->name[0] == '\0')
            continue;
        reply_map(report->reply, 2);
        put_int(report, "number", view.number);
        put_text(report, "name", view.extras->name);
        count++;
    }
    lock_drop(ring_lock(report->ring));
    reply_set_array(report->reply, place, count);
}

/* ---- the map ---- */

enum { FACT_PAIRS = 7 };

/* What the whole ring agrees on. */
static void
put_facts(struct report *report)
{
    const struct ring_view *view = report->view;
    bool is_strict = view != NULL && view->is_strict;
    uint64_t hash = report->map != NULL ? ring_map_hash(report->map) : 0;

    put_text(report, "name", report_ring_name(report));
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
             set.has_committed ? "held"
             : set.has_tenure  ? "open"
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

static void
put_repair(struct report *report)
{
    const struct sets_status *status = report->status;
    int64_t ago_ms = report->call->env->now_ms - status->last_round_ms;
    struct store_ring_stats stats;

    store_ring_stats(report->call->store, &stats);
    reply_map(report->reply, 15);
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
    put_int(report, "repaired_keys", report_repaired_keys(status));
    put_int(report, "repair_bytes", status->sent_bytes);
    put_int(report, "record_bytes", status->repair.record_bytes);
    put_int(report, "tenures_taken", status->elections);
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
    struct figures figures = report_own_figures(report);
    uint32_t majority;
    const char *state = standing(report, &majority);

    const struct cmd_env *env = report->call->env;
    struct write_refusal refusal = refusal_find(env);
    struct buf policy = {0};

    if (report->ring == NULL) report->least = report->most = 1;
    reply_map(report->reply, FACT_PAIRS + 29 + DATACENTERS_PAIRS);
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
    put_int(report, "partial_slots", report_partial_slots(report));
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
    reply_bulk_str(report->reply, "removed_names");
    put_removed_names(report);
    put_bool(report, "save_implies_log",
             save_rules_imply_log(env->shared->settings));
}

void
report_ring(struct cmd_call *call, enum cmd_ring_report what)
{
    struct report report;

    report_init(&report, call);
    switch (what) {
    case CMD_RING_NODES:
        report_count_shares(&report);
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
        report_count_shares(&report);
        put_status(&report);
        break;
    case CMD_RING_INFO:
        report_count_shares(&report);
        report_info(&report);
        break;
    }
    mem_free(report.shares);
}

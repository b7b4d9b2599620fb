#include "node/services/settings/eviction_rules.h"

#include "base/ascii.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "base/number.h"
#include "cluster/diagnosis/finding.h"
#include "cluster/member/catalog.h"
#include "config/policy_name.h"
#include "node/services/service/api.h"
#include "node/services/settings/catalog_sync.h"
#include "node/services/settings/state.h"

#include <string.h>

enum { REVIEW_MS = 1000 };

static_assert((int)PREFIX_BYTES_MAX == POLICY_PREFIX_BYTES_MAX &&
                  (int)PREFIX_BYTES_MAX == POLICY_NAME_PREFIX_MAX,
              "every valid prefix fits the table");

struct file_rules {
    _Atomic bool are_uneven; /* the members' files differ */
    /* Worker 0. */
    uint64_t generation; /* of the catalog, as last applied */
    int64_t review_ms;
};

static struct file_rules *
state_of(const struct ring *ring)
{
    return node_state(ring_node(ring), SERVICE_EVICTION_RULES);
}

static void
put(struct policy_rules **rules, bool is_database, struct bytes name,
    struct policy_rule rule)
{
    int64_t db;

    rule.is_set = true;
    if (!is_database) {
        policy_put_prefix(rules, name, rule);
    } else if (number_parse_int(name, &db) && db >= 0 && db < STORE_DBS) {
        policy_put_database(rules, (uint32_t)db, rule);
    }
}

/* ---- This node's file ---- */

/* config/value.c has validated the pairs. */
static void
put_directive(struct policy_rules **rules, const struct settings *settings,
              enum setting id)
{
    char *text = settings_text(settings, id);

    for (const char *at = text; *at != '\0';) {
        struct bytes name = ascii_take_word(&at);
        uint8_t policy = (uint8_t)policy_name_find(ascii_take_word(&at));

        put(rules, id == SETTING_DATABASE_POLICY, name,
            (struct policy_rule){.is_from_file = true, .policy = policy});
    }
    mem_free(text);
}

static struct policy_rules *
read_file(const struct settings *settings)
{
    struct policy_rules *rules = NULL;

    put_directive(&rules, settings, SETTING_PREFIX_POLICY);
    put_directive(&rules, settings, SETTING_DATABASE_POLICY);
    return rules;
}

void
eviction_rules_warn(const struct settings *settings)
{
    struct policy_rules *rules = read_file(settings);
    char text[POLICY_NAME_WARNING_BYTES];

    for (uint32_t i = 0; rules != NULL && i < rules->prefix_count; i++) {
        const struct policy_prefix *prefix = &rules->prefixes[i];

        if (policy_name_warning(bytes_of(prefix->name, prefix->size), text))
            log_line(LOG_LEVEL_WARNING, "%s", text);
    }
    mem_free(rules);
}

static void
encode_rule(struct buf *out, bool is_database, struct bytes name,
            struct policy_rule rule)
{
    if (!rule.is_set) return;
    wire_put_u8(out, is_database);
    wire_put_u8(out, rule.policy);
    wire_put_bytes(out, name);
}

/* The order of the file's lines does not affect the result. */
static void
encode_file(const struct settings *settings, struct buf *out)
{
    struct policy_rules *rules = read_file(settings);
    char digits[NUMBER_INT_ROOM];

    if (rules == NULL) return;
    for (uint32_t i = 0; i < rules->prefix_count; i++) {
        const struct policy_prefix *prefix = &rules->prefixes[i];

        encode_rule(out, false, bytes_of(prefix->name, prefix->size),
                    prefix->rule);
    }
    for (uint32_t db = 0; db < STORE_DBS; db++)
        encode_rule(out, true, bytes_of(digits, number_format_int(digits, db)),
                    rules->databases[db]);
    mem_free(rules);
}

/* ---- All nodes' files ---- */

/* A total order, in which a lower rule protects more. */
static uint32_t
strictness(struct policy_rule rule)
{
    if (!rule.is_set) return UINT32_MAX;
    return rule.policy == POLICY_NOEVICTION || policy_is_volatile(rule.policy)
               ? rule.policy
               : rule.policy + 256u;
}

static struct policy_rule
get(const struct policy_rules *rules, bool is_database, struct bytes name)
{
    int64_t db;

    if (!is_database) return policy_get_prefix(rules, name);
    return number_parse_int(name, &db) && db >= 0 && db < STORE_DBS
               ? policy_get_database(rules, (uint32_t)db)
               : (struct policy_rule){0};
}

void
eviction_rules_merge(struct policy_rules **rules, struct bytes record)
{
    struct wire_reader reader = wire_reader(record);

    for (;;) {
        bool is_database = wire_u8(&reader) != 0;
        struct policy_rule rule = {
            .is_set = true, .is_from_file = true, .policy = wire_u8(&reader)};
        struct bytes name = wire_bytes(&reader);

        if (reader.is_bad) return;
        if (name.size > 0 && name.size <= PREFIX_BYTES_MAX &&
            rule.policy <= POLICY_VOLATILE_LRM &&
            strictness(rule) < strictness(get(*rules, is_database, name)))
            put(rules, is_database, name, rule);
    }
}

struct records {
    struct catalog_record **list;
    size_t count;
};

static struct records
list_records(const struct node *node)
{
    struct records records;

    records.list = catalog_list(node_catalog(node), CATALOG_EVICTION_RULES,
                                &records.count);
    return records;
}

static void
release_records(struct records records)
{
    for (size_t i = 0; i < records.count; i++)
        catalog_release(records.list[i]);
    mem_free(records.list);
}

static bool
differs_from_first(struct records records, size_t index)
{
    return !bytes_equal(records.list[index]->value, records.list[0]->value);
}

struct policy_rules *
eviction_rules_new(const struct node *node, bool is_in_ring)
{
    struct policy_rules *rules = read_file(node_shared(node)->settings);
    struct records records = list_records(node);

    for (size_t i = 0; is_in_ring && i < records.count; i++) {
        if (i == 0 || differs_from_first(records, i))
            eviction_rules_merge(&rules, records.list[i]->value);
    }
    release_records(records);
    return rules;
}

static void
publish(struct worker *worker, struct bytes id, struct records records,
        struct buf *change)
{
    struct catalog *catalog = node_catalog(worker_node(worker));
    struct bytes published = BYTES_LIT("");
    struct buf own = {0};

    for (size_t i = 0; i < records.count; i++) {
        if (bytes_equal(records.list[i]->name, id))
            published = records.list[i]->value;
    }
    encode_file(worker_shared(worker)->settings, &own);
    if (own.used == 0 && published.size > 0) {
        catalog_delete(catalog, change, CATALOG_EVICTION_RULES, id,
                       worker_env(worker)->wall_ms);
    } else if (own.used > 0 && !bytes_equal(published, buf_bytes(&own))) {
        catalog_put(catalog, change, CATALOG_EVICTION_RULES, id,
                    buf_bytes(&own), worker_env(worker)->wall_ms);
    }
    buf_deinit(&own);
}

/* The ring lock is held. */
static void
review(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct records records = list_records(worker_node(worker));
    struct member_view view;
    struct buf change = {0};
    size_t members = 0, alike = 0;

    for (uint32_t i = 0; members_at(ring_members(ring), i, &view); i++) {
        if (view.health == MEMBER_REMOVED) continue;
        members++;
        if (view.is_self)
            publish(worker, bytes_of(view.id.bytes, sizeof(view.id.bytes)),
                    records, &change);
    }
    for (size_t i = 0; i < records.count; i++)
        alike += catalog_sync_has_member(ring_members(ring), records.list[i]) &&
                 !differs_from_first(records, i);
    atomic_store(&state_of(ring)->are_uneven,
                 records.count > 0 && alike < members);
    if (change.used > 0)
        (void)catalog_merge(node_catalog(worker_node(worker)),
                            buf_bytes(&change));
    buf_deinit(&change);
    release_records(records);
}

/* Publish this node's file, and follow the others'. */
static void
eviction_rules_tick(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct file_rules *state = state_of(ring);
    uint64_t generation = catalog_generation(node_catalog(worker_node(worker)));
    bool is_changed = generation != state->generation;

    if (!is_changed && worker_env(worker)->now_ms < state->review_ms) return;
    state->generation = generation;
    state->review_ms = worker_env(worker)->now_ms + REVIEW_MS;
    lock_take(ring_lock(ring));
    ring_settings(ring)->is_agreed_new |= is_changed; /* rebuilds the table */
    review(worker);
    lock_drop(ring_lock(ring));
}

void
eviction_rules_note_edit(const struct ring *ring)
{
    state_of(ring)->review_ms = 0;
}

/* ---- Commands ---- */

static bool
overrides(struct policy_rule in_force, struct policy_rule own)
{
    return own.is_set && in_force.is_set && !in_force.is_from_file &&
           in_force.policy != own.policy;
}

/* The text names no prefix: that is part of users' key names. */
void
eviction_rules_report(const struct node *node,
                      const struct diagnosis_sink *sink)
{
    const struct policy_rules *rules = policy_rules(node_shared(node)->store);
    struct policy_rules *own = read_file(node_shared(node)->settings);
    bool has_prefix = false, has_database = false;

    for (uint32_t i = 0; own != NULL && i < own->prefix_count; i++) {
        const struct policy_prefix *prefix = &own->prefixes[i];

        has_prefix |= overrides(
            policy_get_prefix(rules, bytes_of(prefix->name, prefix->size)),
            prefix->rule);
    }
    for (uint32_t db = 0; own != NULL && db < STORE_DBS; db++)
        has_database |=
            overrides(policy_get_database(rules, db), own->databases[db]);
    if (has_prefix)
        finding_report(
            sink, FINDING_EVICTION_RULE_OVERRIDDEN, "",
            "KULA.PREFIX overrides a rule of eviction-policy-prefix.");
    if (has_database)
        finding_report(sink, FINDING_EVICTION_RULE_OVERRIDDEN, "",
                       "KULA.DATABASE overrides a rule of "
                       "eviction-policy-database.");
    mem_free(own);
}

void
eviction_rules_add(struct policy_rules **rules, const struct prefix_rule *rule)
{
    if (!rule->has_policy) return;
    put(rules, rule->is_database, bytes_of(rule->name, rule->size),
        (struct policy_rule){.policy = rule->policy});
}

bool
eviction_rules_are_uneven(const struct ring *ring)
{
    return atomic_load(&state_of(ring)->are_uneven);
}

const struct service eviction_rules_service = {
    .id = SERVICE_EVICTION_RULES,
    .node_bytes = sizeof(struct file_rules),
    .tick = eviction_rules_tick,
};

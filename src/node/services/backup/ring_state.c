#include "node/services/backup/ring_state.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "bus/wire.h"
#include "cluster/member/catalog.h"
#include "config/derived.h"
#include "config/policy_name.h"
#include "node/services/service/api.h"
#include "redis/command/prefix.h"
#include "redis/command/search/definitions.h"
#include "redis/script/functions.h"
#include "storage/store/eviction/policy.h"

enum { BIRTH_BYTES = 8 }; /* before a user's rules in the catalog */

static struct catalog *
catalog_of(const struct cmd_call *call)
{
    return node_catalog(worker_node(worker_of_call(call)));
}

/* Unlike ACL LIST, this has neither requirepass nor an unchanged default user.
 */
void
ring_state_users(struct cmd_call *call)
{
    size_t count;
    struct catalog_record **records =
        catalog_list(catalog_of(call), CATALOG_USERS, &count);

    reply_map(call->reply, (int64_t)count);
    for (size_t i = 0; i < count; i++) {
        struct wire_reader value = wire_reader(records[i]->value);

        (void)wire_take(&value, BIRTH_BYTES);
        reply_bulk(call->reply, records[i]->name);
        reply_bulk(call->reply, wire_rest(&value));
        catalog_release(records[i]);
    }
    mem_free(records);
}

/* Only a key's longest prefix counts, so any rule within a `compression no` is
 * an exception to it. Return the number of lines. `reply` may be NULL. */
static uint32_t
put_compression(struct reply *reply, const struct prefixes *prefixes)
{
    uint32_t count = 0;

    for (uint32_t i = 0; prefixes != NULL && i < prefixes->count; i++) {
        const struct prefix_rule *rule = &prefixes->rules[i];
        const struct prefix_rule *outer =
            prefixes_find(prefixes, bytes_of(rule->name, rule->size - 1u));
        struct buf line = {0};

        if (rule->compression != PREFIX_COMPRESSION_NO &&
            (outer == NULL || outer->compression != PREFIX_COMPRESSION_NO))
            continue;
        count++;
        buf_must_printf(&line, "compression %s ",
                        prefix_compression_name(rule->compression));
        buf_must_add(&line, rule->name, rule->size);
        if (reply != NULL) reply_bulk(reply, buf_bytes(&line));
        buf_deinit(&line);
    }
    return count;
}

void
ring_state_rules(struct cmd_call *call)
{
    const struct policy_rules *rules = policy_rules(call->store);
    const struct prefixes *prefixes = atomic_load(&call->env->shared->prefixes);
    struct buf line = {0};

    reply_array(call->reply, (rules != NULL ? rules->count : 0) +
                                 put_compression(NULL, prefixes));
    (void)put_compression(call->reply, prefixes);
    for (uint32_t i = 0; rules != NULL && i < rules->prefix_count; i++) {
        const struct policy_prefix *prefix = &rules->prefixes[i];

        line.used = 0;
        buf_must_printf(&line, "prefix %s ",
                        policy_name_of(prefix->rule.policy));
        buf_must_add(&line, prefix->name, prefix->size);
        reply_bulk(call->reply, buf_bytes(&line));
    }
    for (uint32_t db = 0; rules != NULL && db < STORE_DBS; db++) {
        if (rules->databases[db].is_set)
            reply_bulkf(call->reply, "database %s %u",
                        policy_name_of(rules->databases[db].policy), db);
    }
    buf_deinit(&line);
}

/* Return the number of lines. */
static int64_t
put_options(struct reply *reply, const struct prefix_rule *rule)
{
    struct buf text = {0}, line = {0};
    int64_t count = 0;

    prefix_rule_print(rule, &text);
    for (struct bytes rest = buf_bytes(&text); rest.size > 0; count++) {
        struct bytes option = ascii_take_until(&rest, ' ');
        struct bytes value = ascii_take_until(&rest, ' ');

        line.used = 0;
        buf_must_printf(&line, "option %.*s %.*s ", (int)option.size,
                        option.data, (int)value.size, value.data);
        buf_must_add(&line, rule->name, rule->size);
        reply_bulk(reply, buf_bytes(&line));
    }
    buf_deinit(&text);
    buf_deinit(&line);
    return count;
}

/* A default is left out, so that it follows the restored ring's size. */
void
ring_state_settings(struct cmd_call *call)
{
    static const enum setting saved[] = {
        SETTING_READ_QUORUM,        SETTING_WRITE_QUORUM,
        SETTING_QUORUM_MODE,        SETTING_SCOPE,
        SETTING_SLOPPY_QUORUM,      SETTING_CONFLICT_POLICY,
        SETTING_CONDITIONAL_WRITES, SETTING_MULTI_KEY_ISOLATION,
        SETTING_PIPELINE_ORDER};
    const struct settings *settings = call->env->shared->settings;
    const struct prefixes *prefixes = atomic_load(&call->env->shared->prefixes);
    size_t place = reply_defer(call->reply);
    struct buf value = {0};
    int64_t count = 0;

    for (uint32_t i = 0; prefixes != NULL && i < prefixes->count; i++)
        count += put_options(call->reply, &prefixes->rules[i]);
    for (size_t i = 0; i < ARRAY_LEN(saved); i++) {
        if (!settings_is_set(settings, saved[i]) ||
            settings_is_default(settings, saved[i]))
            continue;
        value.used = 0;
        settings_show(settings, saved[i], &value);
        reply_bulkf(call->reply, "setting %.*s %s", (int)value.used, value.data,
                    settings_name(saved[i]));
        count++;
    }
    reply_set_array(call->reply, place, count);
    buf_deinit(&value);
}

void
ring_state_user(struct cmd_call *call)
{
    struct catalog *catalog = catalog_of(call);
    struct catalog_record *user =
        catalog_get(catalog, CATALOG_USERS, call->args[2]);

    if (user != NULL) {
        reply_status(call->reply, "defined");
        catalog_release(user);
    } else if (catalog_is_deleted(catalog, CATALOG_USERS, call->args[2])) {
        reply_status(call->reply, "deleted");
    } else {
        reply_status(call->reply, "absent");
    }
}

/* While search is off, the ring keeps its definitions, and so does a backup. */
void
ring_state_indexes(struct cmd_call *call)
{
    size_t count;
    struct catalog_record **records =
        definitions_list(call->env->shared, &count);
    struct buf words = {0};

    reply_array(call->reply, (int64_t)count);
    for (size_t i = 0; i < count; i++) {
        words.used = 0;
        definitions_describe(records[i], &words);
        reply_bulk(call->reply, buf_bytes(&words));
    }
    buf_deinit(&words);
    definitions_release(records, count);
}

/* For a node whose FUNCTION is renamed or disabled. */
void
ring_state_libraries(struct cmd_call *call)
{
    size_t count;
    struct catalog_record **records =
        catalog_list(catalog_of(call), CATALOG_FUNCTIONS, &count);

    reply_array(call->reply, (int64_t)count);
    for (size_t i = 0; i < count; i++) {
        struct wire_reader functions;

        reply_map(call->reply, 1);
        reply_bulk_str(call->reply, "library_code");
        reply_bulk(call->reply, functions_open(records[i]->value, &functions));
        catalog_release(records[i]);
    }
    mem_free(records);
}

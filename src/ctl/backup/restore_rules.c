#include "ctl/backup/restore_rules.h"

#include "base/ascii.h"
#include "base/number.h"
#include "bus/wire.h"
#include "config/policy_name.h"
#include "ctl/migrate/meter.h"
#include "ctl/migrate/user_rules.h"
#include "ctl/wait.h"

#define POLICY "maxmemory-policy"

enum { OPTIONS_MAX = 16 };

struct rule {
    const char *command, *option;
    struct bytes value, name;
};

/* A database's name, and some options, are integers. */
static struct bytes
text_of(const redisReply *reply, char digits[NUMBER_INT_ROOM])
{
    return reply->type == REDIS_REPLY_INTEGER
               ? bytes_of(digits, number_format_int(digits, reply->integer))
               : value_bytes(reply);
}

static bool
has_option(const redisReply *options, const struct rule *rule)
{
    return value_bytes(value_find(options, rule->option)).size > 0;
}

/* Return the options of the longest rule that covers the prefix, or NULL. An
 * eviction policy is looked up separately, so it does not count. */
static const redisReply *
find_in_force(const redisReply *list, struct bytes prefix)
{
    const redisReply *found = NULL;
    size_t longest = 0;
    char digits[NUMBER_INT_ROOM];

    for (size_t i = 0; i + 1 < value_count(list); i += 2) {
        struct bytes name = value_bytes(value_at(list, i));
        const redisReply *options = value_at(list, i + 1);

        if (name.size <= longest || name.size > prefix.size ||
            memcmp(name.data, prefix.data, name.size) != 0)
            continue;
        for (size_t at = 1; at < value_count(options); at += 2) {
            if (value_at(options, at) != value_find(options, POLICY) &&
                text_of(value_at(options, at), digits).size > 0)
                found = options;
        }
        if (found == options) longest = name.size;
    }
    return found;
}

/* SET replaces a prefix's whole rule, and hides those of shorter prefixes. So
 * it repeats the prefix's `own` policy and the other `options` in force. */
static redisReply *
add_option(struct pipeline *ring, const struct rule *rule,
           const redisReply *own, const redisReply *options)
{
    struct bytes words[7 + 2 * OPTIONS_MAX] = {
        bytes_str(rule->command),
        BYTES_LIT("SET"),
        rule->name,
        bytes_str(rule->option),
        rule->value,
        BYTES_LIT(POLICY),
        value_bytes(value_find(own, POLICY))};
    char digits[OPTIONS_MAX][NUMBER_INT_ROOM];
    uint32_t count = words[6].size > 0 ? 7 : 5;

    for (size_t i = 0; i < value_count(options) / 2 && i < OPTIONS_MAX; i++) {
        struct bytes name = value_bytes(value_at(options, 2 * i));
        struct bytes value = text_of(value_at(options, 2 * i + 1), digits[i]);

        if (value.size == 0 || bytes_is_nocase(name, rule->option) ||
            bytes_is_nocase(name, POLICY))
            continue;
        words[count++] = name;
        words[count++] = value;
    }
    return pipeline_try(ring, PIPELINE_ANY_DB, words, count);
}

/* Return true if the ring now has the option for the rule's name. */
static bool
set_rule(struct pipeline *ring, const struct rule *rule)
{
    redisReply *reply = pipeline_try(
        ring, PIPELINE_ANY_DB,
        PIPELINE_WORDS(bytes_str(rule->command), BYTES_LIT("GET"), rule->name));
    char warning[POLICY_NAME_WARNING_BYTES];
    bool is_policy = strcmp(rule->option, POLICY) == 0, is_set;

    if (is_policy && policy_name_warning(rule->name, warning))
        meter_note("%s", warning);
    if (reply != NULL && reply->type != REDIS_REPLY_ERROR &&
        !has_option(reply, rule)) {
        redisReply *own = reply, *list = NULL;
        const redisReply *options;

        if (!is_policy)
            list = pipeline_try(
                ring, PIPELINE_ANY_DB,
                PIPELINE_WORDS(bytes_str(rule->command), BYTES_LIT("LIST")));
        options = find_in_force(list, rule->name);
        reply = add_option(ring, rule, own, options != NULL ? options : own);
        freeReplyObject(list);
        freeReplyObject(own);
    }
    if (reply != NULL && reply->type == REDIS_REPLY_ERROR)
        meter_note("%s refused a rule: %s", rule->command, reply->str);
    is_set = reply != NULL && reply->type != REDIS_REPLY_ERROR;
    freeReplyObject(reply);
    return is_set;
}

static bool
lists_rule(const redisReply *list, const struct rule *rule)
{
    char digits[NUMBER_INT_ROOM];

    for (size_t i = 0; i + 1 < value_count(list); i += 2) {
        if (bytes_equal(text_of(value_at(list, i), digits), rule->name))
            return has_option(value_at(list, i + 1), rule);
    }
    return false;
}

/* A node that does not answer gets the rules when it returns. */
static bool
have_spread(const struct ctl *ctl, const struct buf *rules)
{
    const struct rule *rule = (const void *)rules->data;
    const char *words[] = {rule->command, "LIST"};
    struct gather gather;
    bool has_all = gather_run(&gather, ctl, 2, words);

    for (uint32_t node = 0; node < gather.count; node++) {
        const redisReply *list = gather.nodes[node].answer;

        if (list == NULL || list->type == REDIS_REPLY_ERROR) continue;
        for (size_t i = 0; i < rules->used / sizeof(*rule); i++)
            has_all = has_all && lists_rule(list, &rule[i]);
    }
    gather_deinit(&gather);
    return has_all;
}

/* Restore the rules whose lines begin with `kind`. Return how many the ring
 * has. */
static uint64_t
restore_kind(struct pipeline *ring, struct bytes lines, const char *kind,
             const char *command, const char *option)
{
    struct wire_reader reader = wire_reader(lines);
    int64_t deadline_ms = pipeline_deadline_ms(ring->ctl), due_ms = 0;
    struct buf rules = {0};
    uint64_t count;

    while (!wire_is_done(&reader) && ring->failure->code == CTL_OK) {
        struct rule rule = {
            .command = command, .option = option, .name = wire_bytes(&reader)};

        if (!bytes_equal(ascii_take_until(&rule.name, ' '), bytes_str(kind)))
            continue;
        rule.value = ascii_take_until(&rule.name, ' ');
        if (set_rule(ring, &rule)) buf_must_add(&rules, &rule, sizeof(rule));
    }
    while (rules.used > 0 && ring->failure->code == CTL_OK &&
           !have_spread(ring->ctl, &rules)) {
        wait_explain(&due_ms, "some nodes lack the backup's rules");
        if (!wait_pause(deadline_ms))
            (void)failure_set(ring->failure, CTL_TIMED_OUT,
                              "the backup's rules have not reached "
                              "every node; see kula-ctl status");
    }
    count = rules.used / sizeof(struct rule);
    buf_deinit(&rules);
    return count;
}

bool
restore_rules(struct pipeline *ring, struct bytes lines, uint64_t *count)
{
    *count = restore_kind(ring, lines, "prefix", "KULA.PREFIX", POLICY);
    *count += restore_kind(ring, lines, "database", "KULA.DATABASE", POLICY);
    *count +=
        restore_kind(ring, lines, "compression", "KULA.PREFIX", "compression");
    return ring->failure->code == CTL_OK;
}

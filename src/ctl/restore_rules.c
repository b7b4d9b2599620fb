#include "ctl/restore_rules.h"

#include "base/number.h"
#include "bus/wire.h"
#include "ctl/meter.h"
#include "ctl/user_rules.h"
#include "ctl/wait.h"

#define POLICY "maxmemory-policy"

enum { OPTIONS_MAX = 16 };

struct rule {
    const char *command;
    struct bytes policy, name;
};

static struct rule
read_rule(struct bytes line)
{
    bool is_prefix = bytes_equal(user_rules_next(&line), BYTES_LIT("prefix"));
    struct bytes policy = user_rules_next(&line);

    return (struct rule){is_prefix ? "KULA.PREFIX" : "KULA.DATABASE", policy,
                         line};
}

/* A database's name, and some options, are integers. */
static struct bytes
text_of(const redisReply *reply, char digits[NUMBER_INT_ROOM])
{
    return reply->type == REDIS_REPLY_INTEGER
               ? bytes_of(digits, number_format_int(digits, reply->integer))
               : value_bytes(reply);
}

static bool
has_policy(const redisReply *options)
{
    return value_bytes(value_find(options, POLICY)).size > 0;
}

/* SET replaces a prefix's whole rule, so its other options are repeated. */
static redisReply *
add_policy(struct pipeline *ring, const struct rule *rule,
           const redisReply *options)
{
    struct bytes words[5 + 2 * OPTIONS_MAX] = {bytes_str(rule->command),
                                               BYTES_LIT("SET"), rule->name,
                                               BYTES_LIT(POLICY), rule->policy};
    char digits[OPTIONS_MAX][NUMBER_INT_ROOM];
    uint32_t count = 5;

    for (size_t i = 0; i < value_count(options) / 2 && i < OPTIONS_MAX; i++) {
        struct bytes value = text_of(value_at(options, 2 * i + 1), digits[i]);

        if (value.size == 0) continue;
        words[count++] = value_bytes(value_at(options, 2 * i));
        words[count++] = value;
    }
    return pipeline_try(ring, PIPELINE_ANY_DB, words, count);
}

/* Return true if the rule was set. */
static bool
set_rule(struct pipeline *ring, const struct rule *rule)
{
    redisReply *old = pipeline_try(
        ring, PIPELINE_ANY_DB,
        PIPELINE_WORDS(bytes_str(rule->command), BYTES_LIT("GET"), rule->name));
    redisReply *reply = NULL;
    const redisReply *last = old;
    bool is_set;

    if (old != NULL && old->type != REDIS_REPLY_ERROR && !has_policy(old))
        last = reply = add_policy(ring, rule, old);
    if (last != NULL && last->type == REDIS_REPLY_ERROR)
        meter_note("an eviction rule of the backup is not restored: %s: %s",
                   rule->command, last->str);
    is_set = reply != NULL && reply->type != REDIS_REPLY_ERROR;
    freeReplyObject(reply);
    freeReplyObject(old);
    return is_set;
}

static bool
lists_rule(const redisReply *list, const struct rule *rule)
{
    char digits[NUMBER_INT_ROOM];

    for (size_t i = 0; i + 1 < value_count(list); i += 2) {
        if (bytes_equal(text_of(value_at(list, i), digits), rule->name))
            return has_policy(value_at(list, i + 1));
    }
    return false;
}

/* A node that does not answer gets the rule when it returns. */
static bool
has_spread(const struct ctl *ctl, const struct rule *rule)
{
    const char *words[] = {rule->command, "LIST"};
    struct gather gather;
    bool is_everywhere = gather_run(&gather, ctl, 2, words);

    for (uint32_t i = 0; i < gather.count && is_everywhere; i++) {
        const redisReply *list = gather.nodes[i].answer;

        is_everywhere = list == NULL || list->type == REDIS_REPLY_ERROR ||
                        lists_rule(list, rule);
    }
    gather_deinit(&gather);
    return is_everywhere;
}

bool
restore_rules(struct pipeline *ring, struct bytes lines)
{
    struct wire_reader reader = wire_reader(lines);
    struct buf added = {0}; /* struct rule */
    int64_t deadline_ms;

    while (!wire_is_done(&reader) && ring->failure->code == CTL_OK) {
        struct rule rule = read_rule(wire_bytes(&reader));

        if (set_rule(ring, &rule)) buf_must_add(&added, &rule, sizeof(rule));
    }
    deadline_ms = pipeline_deadline_ms(ring->ctl);
    for (size_t at = 0; at < added.used && ring->failure->code == CTL_OK;) {
        if (has_spread(ring->ctl, (const void *)(added.data + at))) {
            at += sizeof(struct rule);
        } else if (!wait_pause(deadline_ms)) {
            (void)failure_set(ring->failure, CTL_TIMED_OUT,
                              "the backup's eviction rules have not reached "
                              "every node; see kula-ctl status");
        }
    }
    buf_deinit(&added);
    return ring->failure->code == CTL_OK;
}

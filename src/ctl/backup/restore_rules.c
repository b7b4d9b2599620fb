/*
 * Each line of a backup sets one option of a prefix or database, or one
 * setting. It is judged against the ring as it was before the restore, so the
 * order of the lines does not matter.
 */
#include "ctl/backup/restore_rules.h"

#include "base/ascii.h"
#include "base/number.h"
#include "bus/wire.h"
#include "config/policy_name.h"
#include "ctl/migrate/meter.h"
#include "ctl/segment.h"
#include "ctl/wait.h"

#define POLICY "maxmemory-policy"
#define COUNTS "1 2 3 4 5 6 7 8"

/* An option of a prefix, and the setting that holds where it is unset. */
static const struct option {
    const char *name, *setting; /* NULL: there is none */
    const char *order; /* of its values, weakest first; NULL: it has no order */
    bool is_quorum;
} options[] = {
    {POLICY, NULL, NULL, false},
    {"compression", NULL, NULL, false},
    {"n", NULL, COUNTS, false},
    {"r", "read-quorum", COUNTS, true},
    {"w", "write-quorum", COUNTS, true},
    {"mode", "quorum-mode", "sloppy strict", false},
    {"scope", "scope", "local all each", false},
    {"conflict", "conflict-policy", "lww siblings", false},
    {"conditional-writes", "conditional-writes", "available auto safe", false},
    {NULL, "sloppy-quorum", COUNTS " 0 majority", false},
    {NULL, "multi-key-isolation", "no yes", false},
    {NULL, "pipeline-order", "none loose strict", false},
};

enum { OPTION_POLICY, OPTION_COMPRESSION, OPTIONS = ARRAY_LEN(options) };

/* Each command has LIST, which maps names to their options, and SET. */
enum command { PREFIX, DATABASE, CONFIG, COMMANDS };

static const char *const commands[COMMANDS] = {"KULA.PREFIX", "KULA.DATABASE",
                                               "KULA.CONFIG"};

struct rule {
    enum command command;
    size_t option;
    struct bytes name, value;
    bool is_seen, is_sent;
};

struct job {
    struct pipeline *ring;
    redisReply *lists[COMMANDS];
    struct rule *rules;
    size_t count;
    uint64_t lost;
};

/* ---- The backup's lines ---- */

static size_t
find_option(struct bytes word, bool is_setting)
{
    size_t i = 0;

    for (; i < OPTIONS; i++) {
        const char *name = is_setting ? options[i].setting : options[i].name;

        if (name != NULL && bytes_is_nocase(word, name)) break;
    }
    return i;
}

static bool
parse_rule(struct bytes line, struct rule *rule)
{
    struct bytes kind = ascii_take_until(&line, ' ');

    *rule = (struct rule){.command = PREFIX, .option = OPTION_POLICY};
    if (bytes_is_nocase(kind, "database")) {
        rule->command = DATABASE;
    } else if (bytes_is_nocase(kind, "setting")) {
        rule->command = CONFIG;
    } else if (bytes_is_nocase(kind, "compression")) {
        rule->option = OPTION_COMPRESSION;
    } else if (bytes_is_nocase(kind, "option")) {
        rule->option = find_option(ascii_take_until(&line, ' '), false);
    } else if (!bytes_is_nocase(kind, "prefix")) {
        return false;
    }
    rule->value = ascii_take_until(&line, ' ');
    rule->name = line;
    if (rule->command == CONFIG) rule->option = find_option(line, true);
    return rule->option < OPTIONS;
}

/* ---- The ring's lists ---- */

/* A database's name, and some options, are integers. */
static struct bytes
text_of(const redisReply *reply, char digits[NUMBER_INT_ROOM])
{
    return reply != NULL && reply->type == REDIS_REPLY_INTEGER
               ? bytes_of(digits, number_format_int(digits, reply->integer))
               : value_bytes(reply);
}

static const redisReply *
find_own(const redisReply *list, struct bytes name)
{
    char digits[NUMBER_INT_ROOM];

    for (size_t i = 0; i + 1 < value_count(list); i += 2) {
        if (bytes_equal(text_of(value_at(list, i), digits), name))
            return value_at(list, i + 1);
    }
    return NULL;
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
        const redisReply *fields = value_at(list, i + 1);

        if (name.size <= longest || name.size > prefix.size ||
            memcmp(name.data, prefix.data, name.size) != 0)
            continue;
        for (size_t at = OPTION_POLICY + 1;
             at < OPTIONS && options[at].name != NULL; at++) {
            if (text_of(value_find(fields, options[at].name), digits).size > 0)
                found = fields;
        }
        if (found == fields) longest = name.size;
    }
    return found;
}

/* Return what a list has for the rule's own name and option, or "". */
static struct bytes
listed_value(const redisReply *list, const struct rule *rule,
             char digits[NUMBER_INT_ROOM])
{
    const char *field =
        rule->command == CONFIG ? "value" : options[rule->option].name;

    return text_of(value_find(find_own(list, rule->name), field), digits);
}

/* Return what holds for the rule's keys, or "" if nothing limits them. */
static struct bytes
value_in_force(const struct job *job, const struct rule *rule,
               char digits[NUMBER_INT_ROOM])
{
    const struct option *option = &options[rule->option];
    struct bytes value = BYTES_LIT("");

    if (rule->command == PREFIX)
        value =
            text_of(value_find(find_in_force(job->lists[PREFIX], rule->name),
                               option->name),
                    digits);
    if (value.size > 0 || option->setting == NULL) return value;
    return value_bytes(
        value_find(value_find(job->lists[CONFIG], option->setting), "value"));
}

/* ---- Judging ---- */

static void
note_left(const struct rule *rule, const char *reason)
{
    const struct option *option = &options[rule->option];
    struct buf text = {0};

    if (rule->command == CONFIG) {
        buf_must_printf(&text, "%s ", option->setting);
    } else {
        buf_must_printf(&text, "%s ", commands[rule->command]);
        segment_put_key(&text, rule->name, 128);
        buf_must_printf(&text, " %s ", option->name);
    }
    meter_note("did not restore %.*s%.*s: %s", (int)text.used, text.data,
               (int)min_u64(rule->value.size, 64), rule->value.data, reason);
    buf_deinit(&text);
}

/* A value that is not in the order, such as an unset n, ranks highest. */
static uint32_t
rank_of(const char *order, struct bytes value)
{
    struct bytes rest = bytes_str(order);
    uint32_t rank = 1;

    while (rest.size > 0 && !bytes_equal(ascii_take_until(&rest, ' '), value))
        rank++;
    return rank;
}

/* Without the permission for KULA.STATUS, the members are unknown. */
static bool
has_copies(const struct gather *members, uint32_t count)
{
    return members->count == 0 ||
           (count <= members->count &&
            count <= value_int(members->status, "replicas"));
}

/* Return true if the rule is to be sent. */
static bool
judge(struct job *job, const struct rule *rule)
{
    const struct option *option = &options[rule->option];
    char digits[NUMBER_INT_ROOM];
    struct bytes own = listed_value(job->lists[rule->command], rule, digits);
    uint32_t theirs, ours;

    if (bytes_equal(own, rule->value)) return false;
    if (option->order == NULL) {
        if (own.size > 0) note_left(rule, "the ring has another value");
        return own.size == 0;
    }
    theirs = rank_of(option->order, rule->value);
    ours = rank_of(option->order, value_in_force(job, rule, digits));
    if (option->setting != NULL && value_count(job->lists[CONFIG]) == 0) {
        note_left(rule, "the node refuses KULA.CONFIG LIST");
    } else if (theirs < ours) {
        note_left(rule, "it would weaken the ring");
        return false;
    } else if (option->is_quorum && theirs > ours &&
               !has_copies(&job->ring->members, theirs)) {
        note_left(rule, "the ring has fewer copies");
    } else {
        return true;
    }
    job->lost++;
    return false;
}

/* ---- Sending ---- */

static bool
is_same_target(const struct rule *a, const struct rule *b)
{
    return a->command == b->command && bytes_equal(a->name, b->name);
}

/* SET replaces a prefix's whole rule, and hides those of shorter prefixes. So
 * it repeats the prefix's own policy, and the other options in force. `values`
 * has the backup's options. */
static redisReply *
send_values(const struct job *job, const struct rule *rule,
            const struct bytes values[OPTIONS], bool has_options)
{
    const redisReply *list = job->lists[rule->command];
    const redisReply *own = find_own(list, rule->name);
    const redisReply *base =
        has_options ? find_in_force(list, rule->name) : own;
    struct bytes words[3 + 2 * OPTIONS] = {bytes_str(commands[rule->command]),
                                           BYTES_LIT("SET"), rule->name,
                                           rule->value};
    char digits[OPTIONS][NUMBER_INT_ROOM];
    uint32_t count = 3;

    if (rule->command == CONFIG)
        return pipeline_try(job->ring, PIPELINE_ANY_DB, words, count + 1);
    for (size_t i = 0; i < OPTIONS && options[i].name != NULL; i++) {
        struct bytes value =
            values[i].size > 0
                ? values[i]
                : text_of(value_find(i == OPTION_POLICY ? own : base,
                                     options[i].name),
                          digits[i]);

        if (value.size == 0) continue;
        words[count++] = bytes_str(options[i].name);
        words[count++] = value;
    }
    return pipeline_try(job->ring, PIPELINE_ANY_DB, words, count);
}

/* Send all rules for the name of `first` in one command. */
static void
restore_name(struct job *job, struct rule *first)
{
    const struct rule *end = job->rules + job->count;
    const redisReply *list = job->lists[first->command];
    struct bytes values[OPTIONS] = {0};
    char warning[POLICY_NAME_WARNING_BYTES];
    bool is_wanted = false, has_options = false;
    redisReply *reply = NULL;
    const redisReply *outcome = list;

    for (struct rule *rule = first; rule < end; rule++) {
        if (!is_same_target(rule, first)) continue;
        rule->is_seen = true;
        rule->is_sent = values[rule->option].size == 0 && judge(job, rule);
        if (!rule->is_sent) continue;
        values[rule->option] = rule->value;
        is_wanted = true;
        has_options |= rule->option != OPTION_POLICY;
    }
    if (!is_wanted) return;
    if (values[OPTION_POLICY].size > 0 &&
        policy_name_warning(first->name, warning))
        meter_note("%s", warning);
    if (list->type != REDIS_REPLY_ERROR)
        outcome = reply = send_values(job, first, values, has_options);
    for (struct rule *rule = first; rule < end; rule++) {
        if (outcome == NULL || outcome->type != REDIS_REPLY_ERROR) break;
        if (!rule->is_sent || !is_same_target(rule, first)) continue;
        rule->is_sent = false;
        note_left(rule, outcome->str);
        job->lost++;
    }
    freeReplyObject(reply);
}

/* A node that does not answer gets the rules when it returns. */
static bool
has_spread(const struct job *job, enum command command)
{
    const char *words[] = {commands[command], "LIST"};
    char digits[NUMBER_INT_ROOM];
    struct gather gather;
    bool has_all = gather_run(&gather, job->ring->ctl, 2, words);

    for (uint32_t node = 0; node < gather.count; node++) {
        const redisReply *list = gather.nodes[node].answer;

        if (list == NULL || list->type == REDIS_REPLY_ERROR) continue;
        for (const struct rule *rule = job->rules;
             rule < job->rules + job->count; rule++) {
            if (rule->is_sent && rule->command == command &&
                !bytes_equal(listed_value(list, rule, digits), rule->value))
                has_all = false;
        }
    }
    gather_deinit(&gather);
    return has_all;
}

static void
restore_all(struct job *job, enum command command)
{
    struct failure *failure = job->ring->failure;
    int64_t deadline_ms = pipeline_deadline_ms(job->ring->ctl), due_ms = 0;
    bool has_sent = false;

    for (size_t i = 0; i < job->count && failure->code == CTL_OK; i++) {
        if (job->rules[i].command != command) continue;
        if (!job->rules[i].is_seen) restore_name(job, &job->rules[i]);
        has_sent |= job->rules[i].is_sent;
    }
    while (has_sent && failure->code == CTL_OK && !has_spread(job, command)) {
        wait_explain(&due_ms, "some nodes lack the backup's rules");
        if (!wait_pause(deadline_ms))
            (void)failure_set(failure, CTL_TIMED_OUT,
                              "the backup's rules have not reached "
                              "every node; see kula-ctl status");
    }
}

bool
restore_rules(struct pipeline *ring, struct bytes lines, uint64_t *lost)
{
    struct wire_reader reader = wire_reader(lines);
    struct job job = {.ring = ring};
    struct buf rules = {0};
    struct rule rule;

    while (!wire_is_done(&reader)) {
        if (parse_rule(wire_bytes(&reader), &rule)) {
            buf_must_add(&rules, &rule, sizeof(rule));
        } else {
            meter_note("did not restore a rule of a later release");
            job.lost++;
        }
    }
    job.rules = (void *)rules.data;
    job.count = rules.used / sizeof(rule);
    for (int i = 0; i < COMMANDS && job.count > 0; i++)
        job.lists[i] = pipeline_try(
            ring, PIPELINE_ANY_DB,
            PIPELINE_WORDS(bytes_str(commands[i]), BYTES_LIT("LIST")));
    for (int i = 0; i < COMMANDS; i++)
        restore_all(&job, (enum command)i);
    for (int i = 0; i < COMMANDS; i++)
        freeReplyObject(job.lists[i]);
    buf_deinit(&rules);
    *lost = job.lost;
    return ring->failure->code == CTL_OK;
}

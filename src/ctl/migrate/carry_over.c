#include "ctl/migrate/carry_over.h"

#include "bus/wire.h"
#include "ctl/migrate/meter.h"
#include "ctl/migrate/user_rules.h"

#include <stdio.h>

#define ADVICE "--settings copies it"

enum { TEXT_BYTES = 256 };

struct directive {
    const char *name, *usual;
    const char *info_field; /* for services without CONFIG; or NULL */
    bool is_letters;        /* in any order */
};

static const struct directive POLICY = {"maxmemory-policy", "noeviction",
                                        "maxmemory_policy", false};
static const struct directive EVENTS = {"notify-keyspace-events", "", NULL,
                                        true};

/* ---- outcomes ---- */

static void
leave(struct carry_over *carry, const char *name, const char *value,
      const char *reason)
{
    wire_put_bytes(&carry->left, bytes_str(name));
    meter_note("left behind %s%s: %s", name, value, reason);
}

static void
note_unreadable(struct carry_over *carry, const char *name)
{
    if (carry->from->failure->code != CTL_OK) return;
    carry->problems += carry->copies;
    leave(carry, name, "",
          "reading is refused, so compare both sides yourself");
}

/* Frees the reply. */
static void
note_copy(struct carry_over *carry, const char *name, const char *value,
          redisReply *reply)
{
    if (reply == NULL) return;
    if (reply->type == REDIS_REPLY_ERROR) {
        carry->problems++;
        leave(carry, name, value, reply->str);
    } else {
        wire_put_bytes(&carry->copied, bytes_str(name));
        meter_note("copied %s%s", name, value);
    }
    freeReplyObject(reply);
}

/* ---- directives ---- */

static bool
read_directive(struct pipeline *server, const struct directive *directive,
               char out[TEXT_BYTES])
{
    redisReply *reply =
        pipeline_try(server, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(BYTES_LIT("CONFIG"), BYTES_LIT("GET"),
                                    bytes_str(directive->name)));
    const redisReply *found = value_find(reply, directive->name);
    struct bytes value = value_bytes(found);
    bool is_known = found != NULL;

    if (!is_known && directive->info_field != NULL) {
        freeReplyObject(reply);
        reply = pipeline_try(
            server, PIPELINE_ANY_DB,
            PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("memory")));
        value = value_info(reply, directive->info_field);
        is_known = value.size > 0;
    }
    (void)snprintf(out, TEXT_BYTES, "%.*s", (int)value.size, value.data);
    freeReplyObject(reply);
    return is_known;
}

/* In a ring, CONFIG SET would change only one node. */
static redisReply *
set_directive(struct pipeline *server, const char *name, const char *value)
{
    struct bytes words[] = {BYTES_LIT("KULA.CONFIG"), BYTES_LIT("SET"),
                            bytes_str(name), bytes_str(value)};
    redisReply *reply =
        pipeline_try(server, PIPELINE_ANY_DB, words, ARRAY_LEN(words));

    if (!value_is_error(reply, "ERR unknown command") &&
        !value_is_error(reply, "ERR this server is not part of a ring"))
        return reply;
    freeReplyObject(reply);
    words[0] = BYTES_LIT("CONFIG");
    return pipeline_try(server, PIPELINE_ANY_DB, words, ARRAY_LEN(words));
}

static bool
is_same_value(const struct directive *directive, const char *a, const char *b)
{
    return directive->is_letters
               ? a[strspn(a, b)] == '\0' && b[strspn(b, a)] == '\0'
               : strcmp(a, b) == 0;
}

static void
carry_directive(struct carry_over *carry, const struct directive *directive)
{
    char theirs[TEXT_BYTES], ours[TEXT_BYTES], quoted[TEXT_BYTES + 3];
    bool has_ours =
        carry->to != NULL && read_directive(carry->to, directive, ours);

    if (!read_directive(carry->from, directive, theirs)) {
        note_unreadable(carry, directive->name);
        return;
    }
    if (is_same_value(directive, theirs, has_ours ? ours : directive->usual))
        return;
    (void)snprintf(quoted, sizeof(quoted), " \"%s\"", theirs);
    if (!carry->copies) {
        leave(carry, directive->name, quoted, ADVICE);
        return;
    }
    note_copy(carry, directive->name, quoted,
              set_directive(carry->to, directive->name, theirs));
}

/* ---- eviction rules ---- */

static bool
lists_policy(struct pipeline *server, const char *command)
{
    redisReply *rules =
        pipeline_try(server, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(bytes_str(command), BYTES_LIT("LIST")));
    bool has_policy = value_is_error(rules, "NOPERM"); /* it may have */

    for (size_t i = 0; i < value_count(rules); i++)
        has_policy |=
            value_bytes(value_find(value_at(rules, i), "maxmemory-policy"))
                .size > 0;
    freeReplyObject(rules);
    return has_policy;
}

/* Only Kula has them, and reports protected memory. */
static bool
has_eviction_rules(struct pipeline *server)
{
    redisReply *info =
        pipeline_try(server, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("memory")));
    bool is_kula = value_info(info, "used_memory_protected").size > 0;

    freeReplyObject(info);
    return is_kula && (lists_policy(server, "KULA.PREFIX") ||
                       lists_policy(server, "KULA.DATABASE"));
}

/* ---- users ---- */

static void
carry_user(struct carry_over *carry, struct bytes name, struct bytes rules,
           const redisReply *existing)
{
    struct bytes ours;
    bool exists = user_rules_find(existing, name, &ours);
    bool is_default = bytes_equal(name, BYTES_LIT("default"));
    char label[TEXT_BYTES];

    if ((exists && user_rules_equal(rules, ours)) ||
        (is_default && user_rules_equal(rules, BYTES_LIT(USER_RULES_OPEN))))
        return;
    (void)snprintf(label, sizeof(label), "user %.*s", (int)name.size,
                   name.data);
    if (exists || is_default) {
        leave(carry, label, "",
              "it exists, but its rules or passwords may differ; see ACL LIST");
    } else if (!carry->copies) {
        leave(carry, label, "",
              carry->to != NULL ? ADVICE
                                : ADVICE ", unless the ring has that user");
    } else if (value_count(existing) == 0) {
        note_unreadable(carry, label);
    } else {
        note_copy(carry, label, "",
                  user_rules_set(carry->to, name, "reset", rules,
                                 USER_RULES_NEUTRAL));
    }
}

static redisReply *
list_users(struct pipeline *server)
{
    if (server == NULL) return NULL;
    return pipeline_try(server, PIPELINE_ANY_DB,
                        PIPELINE_WORDS(BYTES_LIT("ACL"), BYTES_LIT("LIST")));
}

/* ---- all ---- */

bool
carry_over_run(struct carry_over *carry)
{
    redisReply *theirs = list_users(carry->from), *ours = list_users(carry->to);

    if (has_eviction_rules(carry->from)) {
        leave(carry, POLICY.name, " and the eviction rules",
              "one policy for all keys could evict a queue, so choose it "
              "yourself");
    } else {
        carry_directive(carry, &POLICY);
    }
    carry_directive(carry, &EVENTS);
    if (value_count(theirs) == 0) note_unreadable(carry, "users");
    for (size_t i = 0; i < value_count(theirs); i++) {
        struct bytes rules, name = user_rules_at(theirs, i, &rules);

        carry_user(carry, name, rules, ours);
    }
    freeReplyObject(theirs);
    freeReplyObject(ours);
    return carry->from->failure->code == CTL_OK;
}

static void
write_names(struct json *json, const char *field, const struct buf *names)
{
    struct wire_reader reader = wire_reader(buf_bytes(names));

    json_open(json, field, '[');
    while (!wire_is_done(&reader))
        json_bytes(json, NULL, wire_bytes(&reader));
    json_close(json, ']');
}

void
carry_over_json(const struct carry_over *carry, struct json *json)
{
    write_names(json, "settings_copied", &carry->copied);
    write_names(json, "settings_left", &carry->left);
}

void
carry_over_deinit(struct carry_over *carry)
{
    buf_deinit(&carry->copied);
    buf_deinit(&carry->left);
}

/*
 * Names, classes and order are those of Redis. "new" precedes a key's first
 * event, and "del" follows the event that emptied a collection.
 */
#include "redis/command/notify_rules.h"

#include "redis/command/outbox.h"
#include "redis/pubsub/hub.h"

#include <stdlib.h>

struct rule {
    const char *command;
    void (*emit)(struct observation *seen, const struct rule *rule);
    uint32_t kind;
    const char *event, *other; /* `other`: for the second key or direction */
};

void
notify_rules_put(struct cmd_call *call, uint32_t kind, const char *event,
                 const struct store_key *key)
{
    struct item item = {.type = ITEM_EVENT,
                        .tag = (uint8_t)key->db,
                        .number = kind,
                        .name = key->name,
                        .data = bytes_str(event)};

    if (notify_listening(call->env) & kind) (void)outbox_add(call, &item);
}

static void
put_new(struct observation *seen, struct observed_key *key)
{
    if (key->is_announced || key->is_repeat) return;
    key->is_announced = true;
    notify_rules_put(seen->call, EVENTS_NEW, "new", &key->key);
}

static void
put(struct observation *seen, uint32_t kind, const char *event,
    struct observed_key *key)
{
    if (key->is_present && !key->was_present) put_new(seen, key);
    if (event != NULL) notify_rules_put(seen->call, kind, event, &key->key);
}

static void
put_handler_events(struct observation *seen)
{
    struct cmd_env *env = seen->call->env;

    outbox_restore(env, buf_bytes(&env->handler_events));
    env->handler_events.used = 0;
}

static void
put_del_if_gone(struct observation *seen, struct observed_key *key)
{
    if (!key->was_present || key->is_present) return;
    put_handler_events(seen);
    put(seen, EVENTS_GENERIC, "del", key);
}

/* ---- general rules ---- */

static bool
has_news(const struct observed_key *key)
{
    return key->is_changed && !key->is_repeat &&
           (key->was_present || key->is_present);
}

static void
put_each(struct observation *seen, uint32_t kind, const char *event)
{
    uint32_t i;

    for (i = 0; i < seen->key_count; i++) {
        if (!has_news(&seen->keys[i])) continue;
        put(seen, kind, event, &seen->keys[i]);
        put_del_if_gone(seen, &seen->keys[i]);
    }
}

/* The event for each changed key, even if that leaves it empty. */
static void
edits(struct observation *seen, const struct rule *rule)
{
    put_each(seen, rule->kind, rule->event);
}

/* The same for the first key, even if the command left it as it was. */
static void
touches(struct observation *seen, const struct rule *rule)
{
    seen->keys[0].is_changed |= !seen->has_failed;
    edits(seen, rule);
}

/* Either the event or "del" for each changed key. */
static void
replaces(struct observation *seen, const struct rule *rule)
{
    uint32_t i;

    for (i = 0; i < seen->key_count; i++) {
        struct observed_key *key = &seen->keys[i];

        if (!has_news(key)) continue;
        if (key->is_present) put(seen, rule->kind, rule->event, key);
        put_del_if_gone(seen, key);
    }
}

/* ---- strings and keys ---- */

static bool
has_word(const struct observation *seen, uint32_t from, const char *word)
{
    for (; from < seen->arg_count; from++) {
        if (bytes_is_nocase(seen->args[from], word)) return true;
    }
    return false;
}

static void
sets(struct observation *seen, const struct rule *rule)
{
    struct observed_key *key = &seen->keys[0];
    bool keeps_ttl =
        strcmp(rule->command, "set") == 0 && has_word(seen, 3, "keepttl");

    replaces(seen, rule);
    if (key->is_changed && key->has_expiry && !keeps_ttl)
        put(seen, EVENTS_GENERIC, "expire", key);
}

/* A key that is named twice is set twice. */
static void
sets_many(struct observation *seen, const struct rule *rule)
{
    bool keeps_ttl = has_word(seen, seen->after_keys + 1, "keepttl");
    uint32_t i;

    for (i = 0; i < seen->key_count; i++) {
        struct observed_key *key = &seen->keys[i];

        if (!key->is_changed) continue;
        if (key->is_present) put(seen, rule->kind, rule->event, key);
        if (key->has_expiry && !keeps_ttl)
            put(seen, EVENTS_GENERIC, "expire", key);
        if (!key->is_repeat) put_del_if_gone(seen, key);
    }
}

static void
sets_expiry(struct observation *seen, const struct rule *rule)
{
    struct rule chosen = *rule;

    chosen.event = seen->keys[0].has_expiry ? "expire" : "persist";
    replaces(seen, &chosen);
}

/* RENAME, MOVE and COPY: the destination is the last key, and is always new. */
static void
transfers(struct observation *seen, const struct rule *rule)
{
    struct observed_key *to = &seen->keys[seen->key_count - 1];

    if (!to->is_changed || !to->is_present) return;
    put_new(seen, to);
    put(seen, rule->kind, rule->other, &seen->keys[0]);
    put(seen, rule->kind, rule->event, to);
}

/* With REPLACE the key is new too. */
static void
restores(struct observation *seen, const struct rule *rule)
{
    struct observed_key *key = &seen->keys[0];

    if (key->is_changed && key->is_present) put_new(seen, key);
    replaces(seen, rule);
}

/* ---- collections ---- */

static void
moves_member(struct observation *seen, const struct rule *rule)
{
    struct observed_key *from = &seen->keys[0], *to = &seen->keys[1];

    if (!from->is_changed) return;
    put(seen, rule->kind, rule->event, from);
    put_del_if_gone(seen, from);
    if (to->is_changed) put(seen, rule->kind, rule->other, to);
}

static bool
is_after_keys(const struct observation *seen, uint32_t skip, const char *word)
{
    uint32_t at = seen->after_keys + skip;

    return at < seen->arg_count && bytes_is_nocase(seen->args[at], word);
}

static void
moves_element(struct observation *seen, const struct rule *rule)
{
    struct observed_key *from = &seen->keys[0];

    if (seen->key_count < 2 || !from->is_changed) return;
    put(seen, rule->kind, is_after_keys(seen, 1, "right") ? "rpush" : "lpush",
        &seen->keys[1]);
    put(seen, rule->kind, is_after_keys(seen, 0, "left") ? "lpop" : "rpop",
        from);
    put_del_if_gone(seen, from);
}

static void
pops_either_end(struct observation *seen, const struct rule *rule)
{
    bool is_first =
        is_after_keys(seen, 0, "left") || is_after_keys(seen, 0, "min");

    put_each(seen, rule->kind, is_first ? rule->event : rule->other);
}

/* With INCR there is one pair, so only options precede the last two words. */
static void
adds_scores(struct observation *seen, const struct rule *rule)
{
    static const char *const options[] = {"nx", "xx", "gt", "lt", "ch"};
    uint32_t at = 2;
    size_t i = 0;

    while (i < ARRAY_LEN(options) && at + 1 < seen->arg_count) {
        bool is_option = bytes_is_nocase(seen->args[at], options[i]);

        at += is_option;
        i = is_option ? 0 : i + 1;
    }
    put_each(seen, rule->kind,
             bytes_is_nocase(seen->args[at], "incr") ? rule->other
                                                     : rule->event);
}

/* Sorted by command. A row without an event leaves it to the handler. */
static const struct rule rules[] = {
    {"append", touches, EVENTS_STRING, "append", NULL},
    {"bf.add", edits, EVENTS_MODULE, "bloom.add", NULL},
    {"bf.insert", edits, EVENTS_MODULE, "bloom.add", NULL},
    {"bf.loadchunk", edits, EVENTS_MODULE, "bloom.load", NULL},
    {"bf.madd", edits, EVENTS_MODULE, "bloom.add", NULL},
    {"bf.reserve", edits, EVENTS_MODULE, "bloom.reserve", NULL},
    {"bitfield", edits, EVENTS_STRING, "setbit", NULL},
    {"bitop", replaces, EVENTS_STRING, "set", NULL},
    {"blmove", moves_element, EVENTS_LIST, NULL, NULL},
    {"blmpop", pops_either_end, EVENTS_LIST, "lpop", "rpop"},
    {"blpop", edits, EVENTS_LIST, "lpop", NULL},
    {"brpop", edits, EVENTS_LIST, "rpop", NULL},
    {"brpoplpush", moves_element, EVENTS_LIST, NULL, NULL},
    {"bzmpop", pops_either_end, EVENTS_ZSET, "zpopmin", "zpopmax"},
    {"bzpopmax", edits, EVENTS_ZSET, "zpopmax", NULL},
    {"bzpopmin", edits, EVENTS_ZSET, "zpopmin", NULL},
    {"copy", transfers, EVENTS_GENERIC, "copy_to", NULL},
    {"decr", touches, EVENTS_STRING, "incrby", NULL},
    {"decrby", touches, EVENTS_STRING, "incrby", NULL},
    {"del", replaces, EVENTS_GENERIC, NULL, NULL},
    {"delex", replaces, EVENTS_GENERIC, NULL, NULL},
    {"delifeq", replaces, EVENTS_GENERIC, NULL, NULL},
    {"expire", replaces, EVENTS_GENERIC, "expire", NULL},
    {"expireat", replaces, EVENTS_GENERIC, "expire", NULL},
    {"geoadd", edits, EVENTS_ZSET, "zadd", NULL},
    {"georadius", replaces, EVENTS_ZSET, "georadiusstore", NULL},
    {"georadiusbymember", replaces, EVENTS_ZSET, "georadiusstore", NULL},
    {"geosearchstore", replaces, EVENTS_ZSET, "geosearchstore", NULL},
    {"getdel", replaces, EVENTS_GENERIC, NULL, NULL},
    {"getex", sets_expiry, EVENTS_GENERIC, NULL, NULL},
    {"getset", replaces, EVENTS_STRING, "set", NULL},
    {"hdel", edits, EVENTS_HASH, "hdel", NULL},
    {"hexpire", edits, EVENTS_HASH, NULL, NULL},
    {"hexpireat", edits, EVENTS_HASH, NULL, NULL},
    {"hgetdel", edits, EVENTS_HASH, "hdel", NULL},
    {"hgetex", edits, EVENTS_HASH, NULL, NULL},
    {"hincrby", touches, EVENTS_HASH, "hincrby", NULL},
    {"hincrbyfloat", touches, EVENTS_HASH, "hincrbyfloat", NULL},
    {"hmset", touches, EVENTS_HASH, "hset", NULL},
    {"hpersist", edits, EVENTS_HASH, NULL, NULL},
    {"hpexpire", edits, EVENTS_HASH, NULL, NULL},
    {"hpexpireat", edits, EVENTS_HASH, NULL, NULL},
    {"hset", touches, EVENTS_HASH, "hset", NULL},
    {"hsetex", edits, EVENTS_HASH, "hset", NULL},
    {"hsetnx", edits, EVENTS_HASH, "hset", NULL},
    {"incr", touches, EVENTS_STRING, "incrby", NULL},
    {"incrby", touches, EVENTS_STRING, "incrby", NULL},
    {"incrbyfloat", touches, EVENTS_STRING, "incrbyfloat", NULL},
    {"increx", edits, EVENTS_STRING, NULL, NULL},
    {"json.arrappend", edits, EVENTS_MODULE, "json.arrappend", NULL},
    {"json.arrinsert", edits, EVENTS_MODULE, "json.arrinsert", NULL},
    {"json.arrpop", edits, EVENTS_MODULE, "json.arrpop", NULL},
    {"json.arrtrim", edits, EVENTS_MODULE, "json.arrtrim", NULL},
    {"json.clear", edits, EVENTS_MODULE, "json.clear", NULL},
    {"json.del", edits, EVENTS_MODULE, "json.del", NULL},
    {"json.forget", edits, EVENTS_MODULE, "json.del", NULL},
    {"json.merge", edits, EVENTS_MODULE, "json.merge", NULL},
    {"json.mset", edits, EVENTS_MODULE, "json.mset", NULL},
    {"json.numincrby", edits, EVENTS_MODULE, "json.numincrby", NULL},
    {"json.nummultby", edits, EVENTS_MODULE, "json.nummultby", NULL},
    {"json.numpowby", edits, EVENTS_MODULE, "json.numpowby", NULL},
    {"json.set", edits, EVENTS_MODULE, "json.set", NULL},
    {"json.strappend", edits, EVENTS_MODULE, "json.strappend", NULL},
    {"json.toggle", edits, EVENTS_MODULE, "json.toggle", NULL},
    {"kula.late_del", replaces, EVENTS_GENERIC, NULL, NULL},
    {"kula.resolve", replaces, EVENTS_STRING, "set", NULL},
    {"kula.restore", edits, EVENTS_GENERIC, "restore", NULL},
    {"linsert", edits, EVENTS_LIST, "linsert", NULL},
    {"lmove", moves_element, EVENTS_LIST, NULL, NULL},
    {"lmpop", pops_either_end, EVENTS_LIST, "lpop", "rpop"},
    {"lpop", edits, EVENTS_LIST, "lpop", NULL},
    {"lpush", edits, EVENTS_LIST, "lpush", NULL},
    {"lpushx", edits, EVENTS_LIST, "lpush", NULL},
    {"lrem", edits, EVENTS_LIST, "lrem", NULL},
    {"lset", touches, EVENTS_LIST, "lset", NULL},
    {"ltrim", touches, EVENTS_LIST, "ltrim", NULL},
    {"move", transfers, EVENTS_GENERIC, "move_to", "move_from"},
    {"mset", sets_many, EVENTS_STRING, "set", NULL},
    {"msetex", sets_many, EVENTS_STRING, "set", NULL},
    {"msetnx", sets_many, EVENTS_STRING, "set", NULL},
    {"persist", replaces, EVENTS_GENERIC, "persist", NULL},
    {"pexpire", replaces, EVENTS_GENERIC, "expire", NULL},
    {"pexpireat", replaces, EVENTS_GENERIC, "expire", NULL},
    {"pfadd", edits, EVENTS_STRING, "pfadd", NULL},
    {"pfmerge", touches, EVENTS_STRING, "pfadd", NULL},
    {"psetex", sets, EVENTS_STRING, "set", NULL},
    {"rename", transfers, EVENTS_GENERIC, "rename_to", "rename_from"},
    {"renamenx", transfers, EVENTS_GENERIC, "rename_to", "rename_from"},
    {"restore", restores, EVENTS_GENERIC, "restore", NULL},
    {"rpop", edits, EVENTS_LIST, "rpop", NULL},
    {"rpoplpush", moves_element, EVENTS_LIST, NULL, NULL},
    {"rpush", edits, EVENTS_LIST, "rpush", NULL},
    {"rpushx", edits, EVENTS_LIST, "rpush", NULL},
    {"sadd", edits, EVENTS_SET, "sadd", NULL},
    {"sdiffstore", replaces, EVENTS_SET, "sdiffstore", NULL},
    {"set", sets, EVENTS_STRING, "set", NULL},
    {"setbit", edits, EVENTS_STRING, "setbit", NULL},
    {"setex", sets, EVENTS_STRING, "set", NULL},
    {"setnx", replaces, EVENTS_STRING, "set", NULL},
    {"setrange", edits, EVENTS_STRING, "setrange", NULL},
    {"sinterstore", replaces, EVENTS_SET, "sinterstore", NULL},
    {"smove", moves_member, EVENTS_SET, "srem", "sadd"},
    {"sort", replaces, EVENTS_LIST, "sortstore", NULL},
    {"spop", edits, EVENTS_SET, "spop", NULL},
    {"srem", edits, EVENTS_SET, "srem", NULL},
    {"sunionstore", replaces, EVENTS_SET, "sunionstore", NULL},
    {"unlink", replaces, EVENTS_GENERIC, NULL, NULL},
    {"xack", edits, EVENTS_STREAM, NULL, NULL},
    {"xackdel", edits, EVENTS_STREAM, NULL, NULL},
    {"xadd", edits, EVENTS_STREAM, NULL, NULL},
    {"xautoclaim", edits, EVENTS_STREAM, NULL, NULL},
    {"xcfgset", edits, EVENTS_STREAM, NULL, NULL},
    {"xclaim", edits, EVENTS_STREAM, NULL, NULL},
    {"xdel", edits, EVENTS_STREAM, "xdel", NULL},
    {"xdelex", edits, EVENTS_STREAM, NULL, NULL},
    {"xgroup|create", edits, EVENTS_STREAM, "xgroup-create", NULL},
    {"xgroup|createconsumer", edits, EVENTS_STREAM, "xgroup-createconsumer",
     NULL},
    {"xgroup|delconsumer", edits, EVENTS_STREAM, "xgroup-delconsumer", NULL},
    {"xgroup|destroy", edits, EVENTS_STREAM, "xgroup-destroy", NULL},
    {"xgroup|setid", touches, EVENTS_STREAM, "xgroup-setid", NULL},
    {"xidmprecord", edits, EVENTS_STREAM, NULL, NULL},
    {"xnack", edits, EVENTS_STREAM, NULL, NULL},
    {"xreadgroup", edits, EVENTS_STREAM, NULL, NULL},
    {"xsetid", touches, EVENTS_STREAM, "xsetid", NULL},
    {"xtrim", edits, EVENTS_STREAM, "xtrim", NULL},
    {"zadd", adds_scores, EVENTS_ZSET, "zadd", "zincr"},
    {"zdiffstore", replaces, EVENTS_ZSET, "zdiffstore", NULL},
    {"zincrby", edits, EVENTS_ZSET, "zincr", NULL},
    {"zinterstore", replaces, EVENTS_ZSET, "zinterstore", NULL},
    {"zmpop", pops_either_end, EVENTS_ZSET, "zpopmin", "zpopmax"},
    {"zpopmax", edits, EVENTS_ZSET, "zpopmax", NULL},
    {"zpopmin", edits, EVENTS_ZSET, "zpopmin", NULL},
    {"zrangestore", replaces, EVENTS_ZSET, "zrangestore", NULL},
    {"zrem", edits, EVENTS_ZSET, "zrem", NULL},
    {"zremrangebylex", edits, EVENTS_ZSET, "zremrangebylex", NULL},
    {"zremrangebyrank", edits, EVENTS_ZSET, "zremrangebyrank", NULL},
    {"zremrangebyscore", edits, EVENTS_ZSET, "zremrangebyscore", NULL},
    {"zunionstore", replaces, EVENTS_ZSET, "zunionstore", NULL},
};

static int
compare_rule(const void *name, const void *rule)
{
    return strcmp(name, ((const struct rule *)rule)->command);
}

static const struct rule *
find_rule(const struct cmd_spec *spec)
{
    return bsearch(spec->name, rules, ARRAY_LEN(rules), sizeof(rules[0]),
                   compare_rule);
}

bool
notify_rules_has(const struct cmd_spec *spec)
{
    return find_rule(spec) != NULL;
}

void
notify_rules_apply(struct observation *seen)
{
    const struct rule *rule = find_rule(seen->spec);

    if (rule != NULL) rule->emit(seen, rule);
    put_handler_events(seen);
}

/*
 * The verb `colocate`. The rules are agreed, so one node answers for the ring.
 */
#include "ctl/json.h"
#include "ctl/peer.h"
#include "ctl/table.h"
#include "ctl/value.h"

/* The node answers when the keys have moved. */
enum { CHANGE_MS = 15 * 60 * 1000 };

static struct bytes
prefix_of(const redisReply *rule)
{
    const redisReply *prefix = value_find(rule, "prefix");

    return prefix != NULL && prefix->str != NULL
               ? bytes_of(prefix->str, prefix->len)
               : BYTES_LIT("");
}

static void
write_json(const redisReply *list, struct buf *out)
{
    const redisReply *rules = value_find(list, "rules");
    struct json json;

    json_begin(&json, out, "colocate");
    json_bool(&json, "ok", true);
    json_text(&json, "phase", value_text(list, "phase"));
    json_open(&json, "rules", '[');
    for (size_t i = 0; i < value_count(rules); i++) {
        const redisReply *rule = value_at(rules, i);

        json_open(&json, NULL, '{');
        json_bytes(&json, "prefix", prefix_of(rule));
        json_text(&json, "kind", value_text(rule, "kind"));
        json_int(&json, "since_ms", value_int(rule, "since_ms"));
        if (value_find(rule, "slot") != NULL) {
            json_int(&json, "slot", value_int(rule, "slot"));
            json_int(&json, "primary", value_int(rule, "primary"));
        }
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_finish(&json);
}

static void
put_rule(struct table *table, const redisReply *rule)
{
    bool has_slot = value_find(rule, "slot") != NULL;

    table_put_bytes(table, prefix_of(rule));
    table_put(table, TABLE_PLAIN, "%s", value_text(rule, "kind"));
    table_put(table, TABLE_PLAIN, has_slot ? "%lld" : "-",
              (long long)value_int(rule, "slot"));
    table_put(table, TABLE_PLAIN, has_slot ? "%lld" : "-",
              (long long)value_int(rule, "primary"));
}

static void
write_table(const struct ctl *ctl, const redisReply *list, struct buf *out)
{
    static const char *const heads[] = {"PREFIX", "KIND", ">SLOT", ">PRIMARY"};
    const redisReply *rules = value_find(list, "rules");
    struct table table;

    table_init(&table, heads, ARRAY_LEN(heads), ctl->has_color);
    for (size_t i = 0; i < value_count(rules); i++)
        put_rule(&table, value_at(rules, i));
    if (value_count(rules) > 0) {
        table_write(&table, out);
    } else {
        buf_must_printf(out, "No co-location rules.\n");
    }
    table_discard(&table);
    if (strcmp(value_text(list, "phase"), "stable") != 0)
        buf_must_printf(out, "A change is in progress: %s.\n",
                        value_text(list, "phase"));
}

/* Return the list of rules after the change, if any. */
static redisReply *
ask(struct ctl *ctl, struct peer *peer)
{
    const char *words[] = {"KULA.COLOCATE", NULL, NULL};

    if (!peer_open_first(peer, ctl)) return NULL;
    if (ctl->word_count == 2) {
        redisReply *reply;

        words[1] = ctl->words[0];
        words[2] = ctl->words[1];
        peer_set_timeout(peer, CHANGE_MS);
        reply = peer_call(peer, 3, words);
        if (reply == NULL) return NULL;
        freeReplyObject(reply);
    }
    return peer_call(peer, 1, words);
}

int
colocate_run(struct ctl *ctl)
{
    struct buf out = {0};
    int code = CTL_OK;
    redisReply *list;
    struct peer peer;

    if (ctl->word_count != 0 &&
        (ctl->word_count != 2 || (strcmp(ctl->words[0], "add") != 0 &&
                                  strcmp(ctl->words[0], "del") != 0)))
        return ctl_fail(ctl, CTL_USAGE,
                        "colocate takes add PREFIX, del PREFIX or nothing");
    list = ask(ctl, &peer);
    if (list == NULL) {
        code = ctl_fail(ctl, peer.code, "%s", peer.error);
    } else {
        if (ctl->is_json) {
            write_json(list, &out);
        } else {
            write_table(ctl, list, &out);
        }
        ctl_print(&out);
        freeReplyObject(list);
    }
    peer_close(&peer);
    return code;
}

/*
 * config get and config diff: compare CONFIG GET across the nodes and with the
 * ring-wide values. Secrets are compared but never printed.
 */
#include "ctl/config.h"

#include "base/memory.h"
#include "config/settings.h"
#include "ctl/gather.h"
#include "ctl/table.h"

#include <fnmatch.h>

#define SENTINEL_HASH "sentinel-requirepass-sha256"

struct row {
    const struct gather *gather;
    enum setting id;
    const char *name;
    const char *field;      /* of CONFIG GET, with the value to compare */
    const char *ring_value; /* NULL: none */
    /* For requirepass: each node's ACL GETUSER default. Otherwise NULL. */
    const struct gathered *users;
};

static bool
matches(const char *const *patterns, size_t count, const char *name)
{
    size_t i;

    for (i = 0; i < count; i++)
        if (fnmatch(patterns[i], name, FNM_CASEFOLD) == 0) return true;
    return false;
}

/* Return the hash of the password in force, "" if there is none, or NULL if the
 * node did not tell. */
static const char *
password_hash(const struct gathered *user)
{
    const redisReply *hashes = value_find(user->answer, "passwords");

    if (hashes == NULL) return NULL;
    return hashes->elements > 0 ? hashes->element[0]->str : "";
}

static void
free_users(struct gathered *users, uint32_t count)
{
    while (users != NULL && count > 0)
        freeReplyObject(users[--count].answer);
    mem_free(users);
}

/* CONFIG GET shows a node's own requirepass, which may not be in force. Ask for
 * the default user instead. Return NULL if a node that is up does not tell. */
static struct gathered *
ask_users(const struct ctl *ctl, const struct gather *gather)
{
    struct gathered *users =
        mem_must_array(NULL, gather->count, sizeof(*users));
    uint32_t i;

    for (i = 0; i < gather->count; i++) {
        users[i] = gather->nodes[i];
        users[i].answer = NULL;
        if (gather->nodes[i].answer == NULL) continue;
        gather_ask(&users[i], ctl, 3,
                   (const char *[]){"ACL", "GETUSER", "default"});
        if (password_hash(&users[i]) == NULL) {
            free_users(users, i + 1);
            return NULL;
        }
    }
    return users;
}

/* Likewise for sentinel-requirepass. */
static const char *
field_of(enum setting id)
{
    return id == SETTING_SENTINEL_REQUIREPASS ? SENTINEL_HASH
                                              : settings_name(id);
}

static bool
is_listed_anywhere(const struct row *row)
{
    for (uint32_t i = 0; i < row->gather->count; i++) {
        if (value_find(row->gather->nodes[i].answer, row->field) != NULL)
            return true;
    }
    return false;
}

/* NULL if the node did not answer, or no node lists the setting. CONFIG GET
 * omits the newer directives where they have their default. */
static const char *
node_value(const struct row *row, uint32_t index)
{
    const redisReply *all = row->gather->nodes[index].answer;

    if (row->users != NULL) return password_hash(&row->users[index]);
    if (value_find(all, row->field) != NULL) return value_text(all, row->field);
    return all != NULL && is_listed_anywhere(row) ? settings_default(row->id)
                                                  : NULL;
}

static const char *
masked(const struct row *row, const char *value)
{
    return value[0] != '\0' && settings_is_secret(row->id) ? "(hidden)" : value;
}

/* Return true if the node has a value, and no earlier node has the same. */
static bool
is_first_with_value(const struct row *row, uint32_t index)
{
    const char *value = node_value(row, index);
    uint32_t i;

    for (i = 0; value != NULL && i < index; i++) {
        const char *other = node_value(row, i);

        if (other != NULL && !strcmp(other, value)) return false;
    }
    return value != NULL;
}

static uint32_t
distinct_values(const struct row *row)
{
    uint32_t count = row->ring_value != NULL, i;

    for (i = 0; i < row->gather->count; i++) {
        const char *value = node_value(row, i);

        count +=
            value != NULL && is_first_with_value(row, i) &&
            (row->ring_value == NULL || strcmp(row->ring_value, value) != 0);
    }
    return count;
}

static void
put_json(const struct row *row, struct json *json)
{
    uint32_t i;

    json_open(json, NULL, '{');
    json_text(json, "name", row->name);
    json_bool(json, "differs", distinct_values(row) > 1);
    if (row->ring_value != NULL) json_text(json, "ring_value", row->ring_value);
    json_open(json, "nodes", '[');
    for (i = 0; i < row->gather->count; i++) {
        const char *value = node_value(row, i);

        gather_json_lead(json, &row->gather->nodes[i]);
        if (value != NULL) json_text(json, "value", masked(row, value));
        json_close(json, '}');
    }
    json_close(json, ']');
    json_close(json, '}');
}

/* One line per distinct value. */
static void
put_lines(const struct row *row, struct table *table)
{
    uint32_t i, k;

    for (i = 0; i < row->gather->count; i++) {
        const char *value = node_value(row, i);
        struct buf nodes = {0};

        if (value == NULL || !is_first_with_value(row, i)) continue;
        for (k = i; k < row->gather->count; k++) {
            const char *other = node_value(row, k);

            if (other == NULL || strcmp(other, value) != 0) continue;
            buf_must_printf(&nodes, "%s%lld", k > i ? "," : "",
                            (long long)row->gather->nodes[k].number);
        }
        table_put(table, TABLE_PLAIN, "%s", row->name);
        table_put(table, TABLE_PLAIN, "%s",
                  row->ring_value != NULL ? row->ring_value : "-");
        table_put(table, TABLE_PLAIN, "%.*s", (int)nodes.used, nodes.data);
        table_put(table, TABLE_PLAIN, "%s",
                  value[0] != '\0' ? masked(row, value) : "\"\"");
        buf_deinit(&nodes);
    }
}

static bool
is_diff(const struct ctl *ctl)
{
    return !strcmp(ctl->words[0], "diff");
}

static bool
is_selected(const struct ctl *ctl, enum setting id)
{
    const char *name = settings_name(id);

    if (ctl->word_count > 1)
        return matches(ctl->words + 1, ctl->word_count - 1, name);
    return settings_use(id) == USE_WORKS &&
           !(is_diff(ctl) && settings_scope(id) == FOR_OWN);
}

static void
write_rows(const struct ctl *ctl, const struct row *rows, uint32_t count,
           bool is_ok, struct buf *out)
{
    static const char *const heads[] = {"SETTING", "RING-WIDE", "NODES",
                                        "VALUE"};
    struct table table;
    struct json json;
    uint32_t i;

    if (ctl->is_json) {
        json_begin(&json, out, "config");
        json_bool(&json, "ok", is_ok);
        json_open(&json, "settings", '[');
        for (i = 0; i < count; i++)
            put_json(&rows[i], &json);
        json_close(&json, ']');
        json_finish(&json);
    } else if (count == 0) {
        buf_must_printf(out, "%s\n",
                        is_diff(ctl) ? "No differences." : "No such setting.");
    } else {
        table_init(&table, heads, ARRAY_LEN(heads), ctl->has_color);
        for (i = 0; i < count; i++)
            put_lines(&rows[i], &table);
        table_write(&table, out);
        table_discard(&table);
    }
}

static int
report(const struct ctl *ctl, const struct gather *gather, struct buf *out)
{
    redisReply *ring =
        peer_try(ctl, 2, (const char *[]){"KULA.CONFIG", "LIST"});
    struct gathered *users =
        is_selected(ctl, SETTING_REQUIREPASS) ? ask_users(ctl, gather) : NULL;
    struct row rows[SETTING_COUNT];
    uint32_t count = 0;
    enum setting id;
    bool is_ok;

    for (id = 0; id < SETTING_COUNT; id++) {
        struct row row = {
            gather,       id,   settings_name(id),
            field_of(id), NULL, id == SETTING_REQUIREPASS ? users : NULL};
        const redisReply *shared = value_find(ring, row.name);

        if (value_find(shared, "ring_value") != NULL)
            row.ring_value = value_text(shared, "ring_value");
        if (is_selected(ctl, id) &&
            distinct_values(&row) > (is_diff(ctl) ? 1u : 0u))
            rows[count++] = row;
    }
    is_ok = gather->missing == 0 && is_diff(ctl) == (count == 0);
    write_rows(ctl, rows, count, is_ok, out);
    if (!ctl->is_json) gather_put_missing(gather, out);
    free_users(users, gather->count);
    freeReplyObject(ring);
    return is_ok ? CTL_OK : CTL_NEGATIVE;
}

int
config_run(struct ctl *ctl)
{
    const char *action = ctl->word_count > 0 ? ctl->words[0] : "";
    const char *words[3 + SETTING_COUNT] = {"CONFIG", "GET", SENTINEL_HASH};
    int count = 3;

    if (!strcmp(action, "set") || !strcmp(action, "unset"))
        return config_change(ctl, ctl->word_count, ctl->words);
    if (strcmp(action, "get") != 0 && strcmp(action, "diff") != 0)
        return ctl_usage(ctl);
    /* A pattern would not match the newer directives. */
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (is_selected(ctl, id)) words[count++] = settings_name(id);
    }
    return gather_tell(ctl, count, words, report);
}

/*
 * The SENTINEL command. The client's node is the master of every name, and the
 * other healthy nodes of its tier are listed as replicas.
 *
 * With an empty roster, each subcommand gives the reply that makes its clients
 * try the next Sentinel: nil, the flag s_down, or an error.
 */
#include "node/services/sentinel/inside.h"

#include "base/memory.h"
#include "redis/command/acl/user.h"
#include "redis/command/server/admin.h"

#define NO_MASTER_TEXT                                                         \
    "MASTERDOWN this node cannot reach the ring; ask another Sentinel"

enum { SHARE_EVERY_MS = 5000 };

/* What one request sees. The directory is locked. */
struct view {
    const struct cmd_call *call;
    const struct roster *roster;
    const struct roster_node *master; /* NULL: none */
    const struct roster_node *listed; /* the master on role-port */
    struct node_address address;      /* the master's */
    struct bytes names;               /* the configured ones */
    bool is_tls;
};

/* ---- master names ---- */

static void
add_names(struct buf *names, struct bytes words)
{
    struct bytes word, known;

    while (ascii_next_word(&words, &word)) {
        struct bytes rest = buf_bytes(names);
        bool is_new = true;

        while (is_new && ascii_next_word(&rest, &known))
            is_new = !bytes_equal(known, word);
        if (!is_new) continue;
        buf_must_add(names, word.data, word.size);
        buf_must_add(names, " ", 1);
    }
}

void
masters_names(const struct settings *settings, struct directory *directory,
              struct buf *names)
{
    static const enum setting sources[] = {SETTING_SENTINEL_MASTER_NAMES,
                                           SETTING_RING_NAME};
    size_t i;

    for (i = 0; i < ARRAY_LEN(sources); i++) {
        char *text = settings_text(settings, sources[i]);

        add_names(names, bytes_str(text));
        mem_free(text);
    }
    if (directory == NULL) return;
    lock_take(&directory->lock);
    for (i = 0; i < ROSTER_NAMES_MAX; i++)
        add_names(names, bytes_str(directory->names[i].text));
    lock_drop(&directory->lock);
}

/* Clients ignore events for other names than theirs, and do not give the name
 * on the connection that subscribes. Return NULL for an invalid name. A new
 * one inherits share_ms, so that clients cannot flood the bus with names. */
static struct master_name *
remember_name(struct directory *directory, struct bytes name)
{
    struct master_name *names = directory->names, entry = {.text = ""};
    size_t at = 0;

    if (name.size == 0 || name.size > ROSTER_NAME_BYTES || !admin_name_ok(name))
        return NULL;
    while (at < ROSTER_NAMES_MAX - 1 &&
           !bytes_equal(bytes_str(names[at].text), name))
        at++;
    memcpy(entry.text, name.data, name.size);
    entry.share_ms = names[at].share_ms;
    memmove(names + 1, names, at * sizeof(*names));
    names[0] = entry;
    return names;
}

/* A client may ask at one node and subscribe at another. */
static void
share_name(struct cmd_call *call, struct directory *directory,
           struct bytes name)
{
    const struct cmd_env *env = call->env;
    struct master_name *entry;
    bool is_due;

    lock_take(&directory->lock);
    entry = remember_name(directory, name);
    is_due = entry != NULL && entry->share_ms <= env->now_ms;
    if (is_due) entry->share_ms = env->now_ms + SHARE_EVERY_MS;
    lock_drop(&directory->lock);
    if (is_due) env->shared->host->tell_peers(call, TOPIC_MASTER_NAME, name);
}

/* The client's master may later have to send it elsewhere (moves.h). */
static void
share_host(struct cmd_call *call, struct directory *directory)
{
    const struct cmd_env *env = call->env;
    struct bytes host = client_host(call->client->address);
    uint32_t now_s = (uint32_t)(env->now_ms / 1000);
    struct buf text = {0};
    struct asker *asker;
    bool is_due;

    lock_take(&directory->lock);
    asker = askers_add(&directory->askers, host);
    is_due = asker->share_s <= now_s;
    if (is_due) asker->share_s = now_s + SHARE_EVERY_MS / 1000;
    lock_drop(&directory->lock);
    if (!is_due) return;
    buf_must_printf(&text, " %.*s", (int)host.size, host.data);
    env->shared->host->tell_peers(call, TOPIC_MASTER_NAME, buf_bytes(&text));
    buf_deinit(&text);
}

void
sentinel_take_name(struct directory *directory, struct bytes name)
{
    lock_take(&directory->lock);
    if (name.size > 0 && name.data[0] == ' ')
        (void)askers_add(&directory->askers,
                         bytes_of(name.data + 1, name.size - 1));
    else
        (void)remember_name(directory, name);
    lock_drop(&directory->lock);
}

/* ---- nodes ---- */

struct node_address
masters_address(const struct client *client, const struct settings *settings,
                struct directory *directory)
{
    bool is_tls = sentinel_is_tls(settings);
    struct node_address address = {.port = 0};
    const struct roster_node *node;

    lock_take(&directory->lock);
    node = roster_choose(&directory->roster, client, is_tls);
    if (node != NULL) address = roster_address(node, client, is_tls);
    lock_drop(&directory->lock);
    return address;
}

static void
open_view(struct view *view, const struct cmd_call *call,
          struct directory *directory, struct buf *names)
{
    const struct settings *settings = call->env->shared->settings;

    masters_names(settings, NULL, names);
    *view = (struct view){.call = call,
                          .roster = &directory->roster,
                          .address = {.host = "0.0.0.0"},
                          .names = buf_bytes(names),
                          .is_tls = sentinel_is_tls(settings)};
    lock_take(&directory->lock);
    view->master = roster_choose(view->roster, call->client, view->is_tls);
    view->listed =
        roster_choose_listed(view->roster, call->client, view->is_tls);
    if (view->master != NULL)
        view->address =
            roster_address(view->master, call->client, view->is_tls);
}

/* Clients check that a replica's role-port does not claim to be the master. */
static bool
is_replica(const struct view *view, const struct roster_node *node)
{
    return node != view->master && node != view->listed &&
           node->tier == view->master->tier &&
           (view->is_tls ? node->endpoint.tls_port : node->endpoint.port) != 0;
}

/* A Sentinel in another data centre would name a master there. */
static bool
is_other_sentinel(const struct view *view, const struct roster_node *node)
{
    return !node->is_self && node->tier < TIER_REMOTE &&
           node->endpoint.sentinel_port != 0 &&
           (node->endpoint.tls_port != 0) == view->is_tls;
}

typedef bool node_filter(const struct view *view,
                         const struct roster_node *node);

static uint32_t
count_nodes(const struct view *view, node_filter *filter)
{
    uint32_t count = 0, i;

    for (i = 0; view->master != NULL && i < view->roster->count; i++)
        count += filter(view, &view->roster->nodes[i]);
    return count;
}

/* A node without role-port is named by its ordinary port. */
static struct node_address
role_address(const struct view *view, const struct roster_node *node)
{
    struct node_address address =
        roster_address(node, view->call->client, view->is_tls);

    if (node->endpoint.role_port != 0 &&
        (node->endpoint.tls_port != 0) == view->is_tls)
        address.port = node->endpoint.role_port;
    return address;
}

static void
list_replicas(const struct view *view, struct role *role)
{
    role->replicas =
        mem_must_array(NULL, view->roster->count, sizeof(*role->replicas));
    for (uint32_t i = 0; i < view->roster->count; i++) {
        const struct roster_node *node = &view->roster->nodes[i];

        if (is_replica(view, node))
            role->replicas[role->replica_count++] = role_address(view, node);
    }
}

void
sentinel_role(const struct cmd_call *call, struct directory *directory,
              struct role *role)
{
    struct buf names = {0};
    struct view view;

    open_view(&view, call, directory, &names);
    view.master = view.listed;
    role->is_replica = view.master == NULL || !view.master->is_self;
    role->master =
        view.master != NULL ? role_address(&view, view.master) : view.address;
    if (!role->is_replica) list_replicas(&view, role);
    lock_drop(&directory->lock);
    buf_deinit(&names);
}

/* ---- entries: maps whose values are all strings ---- */

static void
put_number(struct reply *reply, const char *field, int64_t value)
{
    reply_bulk_str(reply, field);
    reply_bulk_int(reply, value);
}

static void
begin_entry(struct reply *reply, int64_t more_fields, struct bytes name,
            const struct node_address *address, const char *id,
            const char *flags)
{
    reply_map(reply, 5 + more_fields);
    reply_bulk_str(reply, "name");
    reply_bulk(reply, name);
    reply_field(reply, "ip", address->host);
    put_number(reply, "port", address->port);
    reply_field(reply, "runid", id);
    reply_field(reply, "flags", flags);
}

static void
put_master(const struct view *view, struct bytes name)
{
    struct reply *reply = view->call->reply;
    bool is_up = view->master != NULL;

    begin_entry(reply, 5, name, &view->address, is_up ? view->master->id : "",
                is_up ? "master" : "master,s_down,disconnected");
    reply_field(reply, "role-reported", "master");
    put_number(reply, "config-epoch", 0);
    put_number(reply, "num-slaves", count_nodes(view, is_replica));
    put_number(reply, "num-other-sentinels",
               count_nodes(view, is_other_sentinel));
    put_number(reply, "quorum", 1);
}

static void
put_replica(const struct view *view, const struct roster_node *node)
{
    struct reply *reply = view->call->reply;
    struct node_address address = role_address(view, node);
    struct buf name = {0};

    buf_must_printf(&name, "%s:%u", address.host, address.port);
    begin_entry(reply, 7, buf_bytes(&name), &address, node->id, "slave");
    reply_field(reply, "role-reported", "slave");
    put_number(reply, "master-link-down-time", 0);
    reply_field(reply, "master-link-status", "ok");
    reply_field(reply, "master-host", view->address.host);
    put_number(reply, "master-port", view->address.port);
    put_number(reply, "slave-priority", 100);
    put_number(reply, "slave-repl-offset", 0);
    buf_deinit(&name);
}

static void
put_sentinel(const struct view *view, const struct roster_node *node)
{
    struct node_address address =
        roster_address(node, view->call->client, view->is_tls);

    address.port = node->endpoint.sentinel_port;
    begin_entry(view->call->reply, 0, bytes_str(node->id), &address, node->id,
                "sentinel");
}

static void
put_nodes(const struct view *view, node_filter *filter,
          void (*put)(const struct view *, const struct roster_node *))
{
    uint32_t i;

    reply_array(view->call->reply, count_nodes(view, filter));
    for (i = 0; view->master != NULL && i < view->roster->count; i++) {
        if (filter(view, &view->roster->nodes[i]))
            put(view, &view->roster->nodes[i]);
    }
}

/* ---- subcommands ---- */

static void
run_address(const struct view *view)
{
    struct reply *reply = view->call->reply;

    if (view->master == NULL) {
        reply_null_array(reply);
        return;
    }
    reply_array(reply, 2);
    reply_bulk_str(reply, view->address.host);
    reply_bulk_int(reply, view->address.port);
}

static void
run_master(const struct view *view)
{
    if (view->master == NULL)
        reply_error(view->call->reply, NO_MASTER_TEXT);
    else
        put_master(view, view->call->args[2]);
}

static void
run_masters(const struct view *view)
{
    size_t place = reply_defer(view->call->reply);
    struct bytes rest = view->names, name;
    int64_t count = 0;

    for (; ascii_next_word(&rest, &name); count++)
        put_master(view, name);
    reply_set_array(view->call->reply, place, count);
}

static void
run_replicas(const struct view *view)
{
    put_nodes(view, is_replica, put_replica);
}

static void
run_sentinels(const struct view *view)
{
    put_nodes(view, is_other_sentinel, put_sentinel);
}

static void
run_ckquorum(const struct view *view)
{
    if (view->master == NULL)
        reply_error(view->call->reply, NO_MASTER_TEXT);
    else
        reply_status(view->call->reply, "OK a failover needs no quorum");
}

static void
run_myid(const struct view *view)
{
    const char *id = view->call->env->shared->facts.run_id;
    uint32_t i;

    for (i = 0; i < view->roster->count; i++) {
        if (view->roster->nodes[i].is_self) id = view->roster->nodes[i].id;
    }
    reply_bulk_str(view->call->reply, id);
}

static void run_help(const struct view *view);

static const struct subcommand {
    const char *name;
    void (*run)(const struct view *view);
    uint32_t arg_count; /* 3: it takes a master name */
    const char *help;
} subcommands[] = {
    {"ckquorum", run_ckquorum, 3, "CKQUORUM <name>"},
    {"get-master-addr-by-name", run_address, 3,
     "GET-MASTER-ADDR-BY-NAME <name>"},
    {"get-primary-addr-by-name", run_address, 3,
     "GET-PRIMARY-ADDR-BY-NAME <name>"},
    {"help", run_help, 2, "HELP"},
    {"master", run_master, 3, "MASTER <name>"},
    {"masters", run_masters, 2, "MASTERS"},
    {"myid", run_myid, 2, "MYID"},
    {"primaries", run_masters, 2, "PRIMARIES"},
    {"primary", run_master, 3, "PRIMARY <name>"},
    {"replicas", run_replicas, 3, "REPLICAS <name>"},
    {"sentinels", run_sentinels, 3, "SENTINELS <name>"},
    {"slaves", run_replicas, 3, "SLAVES <name>"},
};

static void
run_help(const struct view *view)
{
    size_t i;

    reply_array(view->call->reply, 1 + (int64_t)ARRAY_LEN(subcommands));
    reply_status(view->call->reply,
                 "SENTINEL <subcommand> [<name>]. Subcommands are:");
    for (i = 0; i < ARRAY_LEN(subcommands); i++)
        reply_status(view->call->reply, subcommands[i].help);
}

void
masters_run(struct cmd_call *call, struct directory *directory)
{
    const struct subcommand *row = subcommands;
    const struct subcommand *end = row + ARRAY_LEN(subcommands);
    struct sentinel_client *state = call->client->sentinel;
    struct buf names = {0};
    struct view view;

    while (row < end && !cmd_arg_is(call, 1, row->name))
        row++;
    if (row == end || call->arg_count != row->arg_count) {
        admin_usage_error(call);
        return;
    }
    if (call->arg_count == 3) share_name(call, directory, call->args[2]);
    share_host(call, directory);
    open_view(&view, call, directory, &names);
    row->run(&view);
    lock_drop(&directory->lock);
    if (state->subscription_count == 0) state->master = view.address;
    buf_deinit(&names);
}

void
masters_info(struct cmd_call *call, struct directory *directory,
             struct buf *out)
{
    struct buf names = {0}, lines = {0};
    struct bytes name;
    struct view view;
    uint32_t count = 0;

    open_view(&view, call, directory, &names);
    for (; ascii_next_word(&view.names, &name); count++) {
        buf_must_printf(&lines,
                        "master%u:name=%.*s,status=%s,address=%s:%u,slaves=%u,"
                        "sentinels=%u\r\n",
                        count, (int)name.size, name.data,
                        view.master != NULL ? "ok" : "sdown", view.address.host,
                        view.address.port, count_nodes(&view, is_replica),
                        count_nodes(&view, is_other_sentinel) + 1);
    }
    lock_drop(&directory->lock);
    buf_must_printf(
        out, "# Sentinel\r\nsentinel_masters:%u\r\nsentinel_tilt:0\r\n", count);
    buf_must_add(out, lines.data, lines.used);
    buf_deinit(&lines);
    buf_deinit(&names);
}

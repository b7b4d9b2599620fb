#include "ctl/gather.h"

#include "base/memory.h"
#include "base/number.h"
#include "system/os/net/socket.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    OTHERS_TIMEOUT_MS = 2000, /* for a node that may be dead */
    PROBES_MAX = 3,           /* of gather_is_outside() */
    NAME_ROOM = CTL_HOST_MAX + sizeof(":65535"),
};

static bool
is_removed(const redisReply *row)
{
    return strcmp(value_text(row, "health"), "removed") == 0;
}

static const char *
host_of(const struct ctl *ctl, const redisReply *row)
{
    const char *host = value_text(row, "host");

    return host[0] != '\0' ? host : ctl->host;
}

/* A node that serves only TLS reports its TLS port as `port` too. */
static int64_t
port_of(const struct ctl *ctl, const redisReply *row)
{
    int64_t port = ctl->tls.is_on ? value_int(row, "tls_port") : 0;

    return port != 0 ? port : value_int(row, "port");
}

static int64_t
client_port_of(const struct ctl *ctl, const redisReply *row)
{
    return value_int(row, ctl->tls.is_on ? "client_tls_port" : "client_port");
}

static const char *
host_to_dial(const struct ctl *ctl, const struct gathered *node)
{
    return node->is_published ? value_text(node->row, "client_host")
                              : host_of(ctl, node->row);
}

static uint16_t
port_to_dial(const struct ctl *ctl, const struct gathered *node)
{
    return (uint16_t)(node->is_published ? client_port_of(ctl, node->row)
                                         : port_of(ctl, node->row));
}

static void
keep_error(struct gathered *node, const struct peer *peer)
{
    node->code = peer->code;
    (void)snprintf(node->error, sizeof(node->error), "%s", peer->error);
}

bool
gather_open(struct peer *peer, const struct ctl *ctl,
            const struct gathered *node)
{
    int64_t timeout_ms = ctl->timeout_ms < OTHERS_TIMEOUT_MS
                             ? ctl->timeout_ms
                             : OTHERS_TIMEOUT_MS;

    if (node->is_first) {
        redisReply *status;
        bool is_same;

        if (!peer_open_first(peer, ctl)) return false;
        if (node->number == 0) return true; /* it has no ring */
        /* A load balancer can lead each connection to another node. */
        status = peer_call(peer, 1, (const char *[]){"KULA.STATUS"});
        is_same = value_bool(value_node(status, node->number), "self");
        if (!is_same) peer_close(peer);
        if (status == NULL) return false;
        freeReplyObject(status);
        if (is_same) return true;
    }
    return peer_open(peer, ctl, host_to_dial(ctl, node),
                     port_to_dial(ctl, node), timeout_ms);
}

void
gather_ask(struct gathered *node, const struct ctl *ctl, int count,
           const char **words)
{
    int64_t port = port_of(ctl, node->row);
    struct peer peer;

    freeReplyObject(node->answer);
    node->answer = NULL;
    if (!node->is_first && (port <= 0 || port > UINT16_MAX)) {
        node->code = CTL_NO_CONNECTION;
        (void)snprintf(node->error, sizeof(node->error),
                       "it has no client port");
        return;
    }
    if (!node->is_first && !ctl->tls.is_on &&
        port == value_int(node->row, "tls_port")) {
        node->code = CTL_NO_CONNECTION;
        (void)snprintf(node->error, sizeof(node->error),
                       "it serves only TLS; use --tls");
        return;
    }
    if (gather_open(&peer, ctl, node))
        node->answer = peer_call(&peer, count, words);
    if (node->answer == NULL) keep_error(node, &peer);
    peer_close(&peer);
}

static void
add(struct gather *gather, const struct ctl *ctl, const redisReply *row)
{
    struct gathered *node = &gather->nodes[gather->count++];

    *node = (struct gathered){.row = row,
                              .number = value_int(row, "number"),
                              .is_first = value_bool(row, "self")};
    (void)snprintf(node->address, sizeof(node->address), "%s:%lld",
                   host_of(ctl, row), (long long)value_int(row, "port"));
}

static int
by_number(const void *a, const void *b)
{
    const struct gathered *left = a, *right = b;

    return (left->number > right->number) - (left->number < right->number);
}

static bool
fails(struct gather *gather, const struct peer *peer)
{
    gather->code = peer->code;
    (void)snprintf(gather->error, sizeof(gather->error), "%s", peer->error);
    return false;
}

static bool
is_first_forwarded(const struct ctl *ctl)
{
    struct peer peer;
    bool is_forwarded = peer_open_first(&peer, ctl) && peer_is_forwarded(&peer);

    peer_close(&peer);
    return is_forwarded;
}

static const char *
canonical(const char *host)
{
    return strcmp(host, "localhost") == 0 ? "127.0.0.1" : host;
}

/* A user who came in by one node's published address can reach the others by
 * theirs. An address that nodes share is a balancer's. The connection must be
 * forwarded, because 127.0.0.1:6379 also exists inside a container. */
static void
choose_addresses(struct gather *gather, const struct ctl *ctl)
{
    uint32_t matches = 0;

    for (uint32_t i = 0; i < gather->count; i++) {
        const redisReply *row = gather->nodes[i].row;

        matches += client_port_of(ctl, row) == ctl->port &&
                   strcmp(canonical(value_text(row, "client_host")),
                          canonical(ctl->host)) == 0;
    }
    if (matches != 1 || !is_first_forwarded(ctl)) return;
    for (uint32_t i = 0; i < gather->count; i++)
        gather->nodes[i].is_published =
            client_port_of(ctl, gather->nodes[i].row) != 0;
}

void
gather_list_nodes(struct gather *gather, const struct ctl *ctl)
{
    const redisReply *rows;
    size_t room, i;

    rows = value_find(gather->status, "nodes");
    room = value_count(rows);
    if (room > 0)
        gather->nodes = mem_must_array(NULL, room, sizeof(*gather->nodes));
    for (i = 0; i < room; i++) {
        if (!is_removed(rows->element[i])) add(gather, ctl, rows->element[i]);
    }
    if (gather->count > 1)
        qsort(gather->nodes, gather->count, sizeof(*gather->nodes), by_number);
    choose_addresses(gather, ctl);
}

/* A frozen node still accepts connections, so its error has no address. */
static bool
fails_at_first(struct gather *gather, const struct peer *peer,
               const struct ctl *ctl)
{
    if (peer->code != CTL_TIMED_OUT || ctl->socket_path != NULL ||
        ctl->is_source)
        return fails(gather, peer);
    gather->code = peer->code;
    (void)snprintf(gather->error, sizeof(gather->error),
                   "%.200s:%u: %.200s (use -h and -p to choose another node)",
                   ctl->host, ctl->port, peer->error);
    return false;
}

static bool
ask_first(struct gather *gather, struct peer *peer, const struct ctl *ctl,
          int count, const char **words)
{
    size_t i;

    if (peer_open_first(peer, ctl))
        gather->status = peer_call(peer, 1, (const char *[]){"KULA.STATUS"});
    if (gather->status == NULL) return fails_at_first(gather, peer, ctl);
    gather_list_nodes(gather, ctl);
    for (i = 0; count > 0 && i < gather->count; i++) {
        if (!gather->nodes[i].is_first) continue;
        gather->nodes[i].answer = peer_call(peer, count, words);
        if (gather->nodes[i].answer == NULL)
            keep_error(&gather->nodes[i], peer);
    }
    return true;
}

bool
gather_run(struct gather *gather, const struct ctl *ctl, int count,
           const char **words)
{
    struct peer peer;
    uint32_t i;
    bool is_there;

    *gather = (struct gather){0};
    is_there = ask_first(gather, &peer, ctl, count, words);
    peer_close(&peer);
    if (!is_there) return false;
    for (i = 0; count > 0 && i < gather->count; i++) {
        struct gathered *node = &gather->nodes[i];

        if (!node->is_first) gather_ask(node, ctl, count, words);
        if (node->answer == NULL) gather->missing++;
    }
    return true;
}

bool
gather_is_outside(const struct gather *gather, const struct ctl *ctl)
{
    struct peer peer;
    uint32_t tried = 0;
    bool is_outside;

    for (uint32_t i = 0; i < gather->count; i++) {
        if (!gather->nodes[i].is_first && gather->nodes[i].answer != NULL)
            return false;
    }
    is_outside = is_first_forwarded(ctl);
    for (uint32_t i = 0; i < gather->count && is_outside && tried < PROBES_MAX;
         i++) {
        const struct gathered *node = &gather->nodes[i];

        if (node->is_first || !value_bool(node->row, "reachable")) continue;
        tried++;
        is_outside = !gather_open(&peer, ctl, node) && peer.code != CTL_NO_AUTH;
        peer_close(&peer);
    }
    return is_outside && tried > 0;
}

void
gather_deinit(struct gather *gather)
{
    uint32_t i;

    for (i = 0; i < gather->count; i++)
        freeReplyObject(gather->nodes[i].answer);
    mem_free(gather->nodes);
    freeReplyObject(gather->status);
}

const struct gathered *
gather_by_number(const struct gather *gather, int64_t number)
{
    uint32_t i;

    for (i = 0; i < gather->count; i++) {
        if (gather->nodes[i].number == number) return &gather->nodes[i];
    }
    return NULL;
}

void
gather_contact(struct ctl *ctl, const struct gathered *node)
{
    const char *host = host_to_dial(ctl, node);

    if (host != ctl->host)
        (void)snprintf(ctl->host, sizeof(ctl->host), "%s", host);
    ctl->port = port_to_dial(ctl, node);
    ctl->socket_path = NULL;
}

static bool
is_named(const struct gathered *node, const struct ctl *ctl, const char *name)
{
    const char *host = host_of(ctl, node->row), *colon;
    struct bytes named_host;
    int64_t number;

    if (name == NULL) return node->is_first;
    if (number_parse_int(bytes_str(name), &number) && number == node->number)
        return true;
    colon = strrchr(name, ':');
    if (colon == NULL || !number_parse_int(bytes_str(colon + 1), &number)) {
        return name[0] != '\0' && (value_is(node->row, "name", name) ||
                                   value_is(node->row, "id", name));
    }
    named_host = bytes_of(name, (size_t)(colon - name));
    if (name[0] == '[' && colon[-1] == ']')
        named_host = bytes_of(name + 1, named_host.size - 2);
    if (bytes_is_nocase(named_host, "localhost") && !strcmp(host, "127.0.0.1"))
        named_host = bytes_str(host);
    return bytes_equal(named_host, bytes_str(host)) &&
           (number == value_int(node->row, "port") ||
            number == port_of(ctl, node->row) ||
            number == value_int(node->row, "bus_port"));
}

static bool
is_on_host(const struct gathered *node, const struct ctl *ctl, const char *name)
{
    struct bytes host = bytes_str(name != NULL ? name : "");

    if (host.size > 2 && name[0] == '[' && name[host.size - 1] == ']')
        host = bytes_of(name + 1, host.size - 2);
    if (bytes_is_nocase(host, "localhost") &&
        !strcmp(host_of(ctl, node->row), "127.0.0.1"))
        return true;
    return host.size > 0 && host.size == strlen(host_of(ctl, node->row)) &&
           strncasecmp(host.data, host_of(ctl, node->row), host.size) == 0;
}

static bool
is_known(const struct gather *gather, const struct ctl *ctl, const char *name)
{
    for (uint32_t i = 0; i < gather->count; i++) {
        if (is_named(&gather->nodes[i], ctl, name) ||
            is_on_host(&gather->nodes[i], ctl, name))
            return true;
    }
    return false;
}

/* A member may announce its address, although users know its host by name.
 * Return HOST[:PORT] with that address in `out`, or else `name`. A word without
 * a dot is not looked up, since it may be a mistyped node-name. */
static const char *
resolve_name(const struct gather *gather, const struct ctl *ctl,
             const char *name, char out[NAME_ROOM])
{
    const char *port = name + strcspn(name, ":");
    char host[CTL_HOST_MAX], why[256];
    union socket_end ends[3];
    uint32_t count;

    (void)snprintf(host, sizeof(host), "%.*s", (int)(port - name), name);
    if (strchr(host, '.') == NULL || socket_parse(host, ends)) return name;
    count = socket_resolve(host, 0, false, ends, ARRAY_LEN(ends), why);
    /* More than one address of a family may mean several hosts. */
    if (count > 2 ||
        (count == 2 && ends[0].any.sa_family == ends[1].any.sa_family))
        return name;
    for (uint32_t i = 0; i < count; i++) {
        socket_host(&ends[i], host, sizeof(host));
        if (snprintf(out, NAME_ROOM, "%s%s", host, port) < NAME_ROOM &&
            is_known(gather, ctl, out))
            return out;
    }
    return name;
}

struct gathered *
gather_find(const struct gather *gather, const struct ctl *ctl,
            const char *name)
{
    struct gathered *found = NULL;
    struct buf list = {0};
    uint32_t count = 0;
    bool is_host = true;
    char resolved[NAME_ROOM];

    if (name != NULL && !is_known(gather, ctl, name))
        name = resolve_name(gather, ctl, name, resolved);
    /* A node-name wins, even if it is also another node's host. */
    for (uint32_t i = 0; i < gather->count; i++)
        is_host = is_host && !is_named(&gather->nodes[i], ctl, name);
    for (uint32_t i = 0; i < gather->count; i++) {
        if (!(is_host ? is_on_host : is_named)(&gather->nodes[i], ctl, name))
            continue;
        found = &gather->nodes[i];
        count++;
        buf_must_printf(&list, "\n  node %lld at %s, id %s",
                        (long long)found->number, found->address,
                        value_text(found->row, "id"));
        if (!value_is(found->row, "name", ""))
            buf_must_printf(&list, ", named %s",
                            value_text(found->row, "name"));
    }
    if (name == NULL) name = "the contacted node";
    if (count == 0) {
        (void)ctl_fail(
            ctl, CTL_USAGE,
            "%s matches no member; use a number from 'kula-ctl status'", name);
    } else if (count > 1) {
        (void)ctl_fail(ctl, CTL_USAGE,
                       "%s matches several members; use an address or id:%.*s",
                       name, (int)list.used, list.data);
    }
    buf_deinit(&list);
    return count == 1 ? found : NULL;
}

void
gather_put_strings(const redisReply *strings, struct buf *out)
{
    size_t i;

    for (i = 0; i < value_count(strings); i++) {
        if (strings->element[i]->str != NULL)
            buf_must_printf(out, "- %s\n", strings->element[i]->str);
    }
}

void
gather_json_strings(struct json *json, const char *name,
                    const redisReply *strings)
{
    size_t i;

    json_open(json, name, '[');
    for (i = 0; i < value_count(strings); i++) {
        if (strings->element[i]->str != NULL)
            json_text(json, NULL, strings->element[i]->str);
    }
    json_close(json, ']');
}

void
gather_put_numbers(const struct gather *gather, const redisReply *numbers,
                   struct buf *out)
{
    size_t i;

    for (i = 0; i < value_count(numbers); i++) {
        int64_t number = value_number(numbers->element[i]);
        const struct gathered *node = gather_by_number(gather, number);

        buf_must_printf(out, "%s%lld", i > 0 ? ", " : "", (long long)number);
        if (node != NULL) buf_must_printf(out, " (%s)", node->address);
    }
}

void
gather_put_missing(const struct gather *gather, struct buf *out)
{
    uint32_t i;

    for (i = 0; i < gather->count; i++) {
        const struct gathered *node = &gather->nodes[i];

        if (node->answer != NULL) continue;
        buf_must_printf(out, "node %lld (%s) does not answer: %s\n",
                        (long long)node->number, node->address, node->error);
    }
}

void
gather_json_lead(struct json *json, const struct gathered *node)
{
    json_open(json, NULL, '{');
    json_int(json, "number", node->number);
    json_text(json, "address", node->address);
    json_bool(json, "answers", node->answer != NULL);
    if (node->answer == NULL) json_text(json, "error", node->error);
}

int
gather_tell(struct ctl *ctl, int count, const char **words,
            int (*write)(const struct ctl *ctl, const struct gather *gather,
                         struct buf *out))
{
    struct gather gather;
    struct buf out = {0};
    int code;

    if (!gather_run(&gather, ctl, count, words)) {
        code = ctl_fail(ctl, gather.code, "%s", gather.error);
    } else {
        code = write(ctl, &gather, &out);
        ctl_print(&out);
        if (gather.missing > 0) code = CTL_TIMED_OUT;
        if (gather.missing > 0 && gather_is_outside(&gather, ctl))
            fprintf(stderr, "kula-ctl: a forwarded port reaches only one node; "
                            "for all, run this in the ring's network\n");
    }
    gather_deinit(&gather);
    return code;
}

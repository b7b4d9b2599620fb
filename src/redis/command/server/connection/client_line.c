#include "redis/command/server/connection/client_line.h"

#include "redis/command/acl/user.h"
#include "redis/command/command.h"
#include "redis/command/subscriber.h"
#include "redis/command/tracking.h"
#include "redis/command/txn/multi.h"

const char *
client_line_type(const struct client *client)
{
    return client->flags & CLIENT_SUBSCRIBED ? "pubsub" : "normal";
}

void
client_line_flags(const struct client *client, char out[CLIENT_LINE_FLAGS_ROOM])
{
    static const struct {
        uint32_t flag;
        char letter;
        uint32_t tracking; /* needed besides */
    } letters[] = {
        {CLIENT_MONITOR, 'O', 0},
        {CLIENT_SUBSCRIBED, 'P', 0},
        {CLIENT_MULTI, 'x', 0},
        {CLIENT_BLOCKED, 'b', 0},
        {CLIENT_TRACKING, 't', 0},
        {CLIENT_TRACKING, 'R', TRACKING_BROKEN},
        {CLIENT_TRACKING, 'B', TRACKING_BCAST},
        {CLIENT_DIRTY_EXEC, 'd', 0},
        {CLIENT_CLOSE, 'c', 0},
        {CLIENT_KILLED, 'A', 0},
        {CLIENT_UNIX, 'U', 0},
        {CLIENT_NO_EVICT, 'e', 0},
        {CLIENT_NO_TOUCH, 'T', 0},
        {CLIENT_IMPORT_SOURCE, 'I', 0},
    };
    uint32_t flags = client->flags;
    size_t used = 0, i;

    if (client->running != NULL) flags |= CLIENT_MULTI;
    for (i = 0; i < ARRAY_LEN(letters); i++) {
        if ((flags & letters[i].flag) &&
            (letters[i].tracking == 0 ||
             (client->subscriber->tracking & letters[i].tracking)))
            out[used++] = letters[i].letter;
    }
    if (used == 0) out[used++] = 'N';
    out[used] = '\0';
}

static const char *
or_empty(const char *text)
{
    return text != NULL ? text : "";
}

/* Redis has a fixed buffer; what is beyond that is what monitoring looks at. */
enum { FIXED_OUT_BYTES = 16 * 1024 };

void
client_line(const struct client *client, int64_t now_ms, struct buf *out)
{
    size_t query_free = client->query_room - client->query_used;
    size_t out_fixed = min_u64(client->out_used, FIXED_OUT_BYTES);
    size_t out_more = client->out_used - out_fixed;
    size_t total = sizeof(*client) + client->query_room + client->out_room;
    char flags[CLIENT_LINE_FLAGS_ROOM];

    client_line_flags(client, flags);
    buf_must_printf(
        out,
        "id=%llu addr=%s laddr=%s fd=%d name=%s age=%lld idle=%lld flags=%s "
        "db=%u sub=%u psub=%u ssub=%u multi=%lld watch=%u qbuf=%zu "
        "qbuf-free=%zu argv-mem=0 "
        "multi-mem=%zu rbs=%zu rbp=%zu obl=%zu oll=%d omem=%zu tot-mem=%zu "
        "events=r cmd=%s user=%s redir=%lld resp=%u lib-name=%s "
        "lib-ver=%s tot-net-in=%llu tot-net-out=%llu tot-cmds=%llu",
        (unsigned long long)client->id, client->address, client->local_address,
        client->fd, or_empty(client->name),
        (long long)((now_ms - client->created_ms) / 1000),
        (long long)((now_ms - client->last_ms) / 1000), flags, client->db,
        subscriber_count(client, TOPIC_CHANNEL),
        subscriber_count(client, TOPIC_PATTERN),
        subscriber_count(client, TOPIC_SHARD), (long long)multi_count(client),
        client->watched_count, client->query_used, query_free,
        multi_bytes(client), client->out_room, client->out_room, out_fixed,
        out_more > 0, out_more, total,
        client->last_command != NULL ? client->last_command->name : "NULL",
        user_name(client->user).data, (long long)tracking_redirect(client),
        client->proto, or_empty(client->lib_name),
        or_empty(client->lib_version), (unsigned long long)client->net_in,
        (unsigned long long)client->net_out,
        (unsigned long long)client->commands);
}

#include "redis/command/client.h"

#include "base/memory.h"
#include "redis/command/acl/user.h"
#include "redis/command/txn/multi.h"

void
client_init(struct client *client, uint64_t id, int64_t now_ms)
{
    memset(client, 0, sizeof(*client));
    client->id = id;
    client->proto = 2;
    client->fd = -1;
    client->created_ms = client->last_ms = now_ms;
}

void
client_deinit(struct client *client)
{
    multi_discard(client);
    user_release(client->user);
    client->user = NULL;
    buf_deinit(&client->late_keys.written);
    buf_deinit(&client->late_keys.spared);
    mem_free(client->seen_siblings);
    client->seen_siblings = NULL;
    mem_free(client->name);
    mem_free(client->lib_name);
    mem_free(client->lib_version);
    client->name = client->lib_name = client->lib_version = NULL;
}

bool
client_uses_library(const struct client *client, const char *name)
{
    return client->lib_name != NULL &&
           strncmp(client->lib_name, name, strlen(name)) == 0;
}

struct bytes
client_host(const char *address)
{
    const char *end = strrchr(address, ':');
    size_t size = end != NULL ? (size_t)(end - address) : 0;

    if (address[0] == '[' && size >= 2) return bytes_of(address + 1, size - 2);
    return bytes_of(address, size);
}

static bool
is_loopback(struct bytes host)
{
    return (host.size >= 4 && memcmp(host.data, "127.", 4) == 0) ||
           bytes_equal(host, BYTES_LIT("::1"));
}

struct bytes
client_route(const struct client *client, const char *host)
{
    struct bytes local = client_host(client->local_address);
    struct bytes announced = bytes_str(host);

    return announced.size == 0 ||
                   (is_loopback(announced) && !is_loopback(local))
               ? local
               : announced;
}

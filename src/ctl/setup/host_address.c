#include "ctl/setup/host_address.h"

#include "system/os/net/socket.h"
#include "system/server/seeds.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

enum { ENDS_MAX = 64 };

/* Connecting a UDP socket only consults the routing table. */
static bool
find_source(const union socket_end *target, union socket_end *source)
{
    int fd = socket(target->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    socklen_t size = sizeof(*source);
    bool is_found;

    if (fd < 0) return false;
    is_found = connect(fd, &target->any, sizeof(*target)) == 0 &&
               getsockname(fd, &source->any, &size) == 0;
    (void)close(fd);
    return is_found;
}

/* Return true if the CA can sign `name`, and it resolves only to this host. */
static bool
is_own_name(const struct ring_copy *ring, const char *name,
            bool allows_loopback)
{
    union socket_end ends[ENDS_MAX];
    char why[256];
    uint32_t count;
    bool is_usable = false;

    if (!authority_permits(ring->authority, bytes_str(name))) return false;
    count = socket_resolve(name, 0, false, ends, ENDS_MAX, why);
    for (uint32_t i = 0; i < count; i++) {
        if (!socket_can_bind(&ends[i])) return false;
        is_usable |= allows_loopback || !socket_is_loopback(&ends[i]);
    }
    return is_usable;
}

/* Debian's /etc/hosts maps the host's name to 127.0.1.1, which does not show
 * that other hosts know the name. The reverse record of `source` does. */
static bool
find_name(const struct ring_copy *ring, const union socket_end *source,
          char name[CTL_HOST_MAX])
{
    for (uint32_t i = 0; i < ring->seed_count; i++) {
        if (seeds_name_beside(ring->seeds[i], name, CTL_HOST_MAX) &&
            is_own_name(ring, name, false))
            return true;
    }
    if (gethostname(name, CTL_HOST_MAX) == 0 && is_own_name(ring, name, false))
        return true;
    return !socket_is_loopback(source) &&
           getnameinfo(&source->any, sizeof(*source), name, CTL_HOST_MAX, NULL,
                       0, NI_NAMEREQD) == 0 &&
           is_own_name(ring, name, true);
}

static void
name_new_host(const struct ring_copy *ring, const union socket_end *source,
              char address[CTL_HOST_MAX], struct buf *warnings)
{
    bool has_names = false;

    for (uint32_t i = 0; i < ring->seed_count; i++)
        has_names |= !host_address_is_numeric(ring->seeds[i]);
    if (has_names && find_name(ring, source, address)) return;
    socket_host(source, address, CTL_HOST_MAX);
    if (has_names)
        buf_must_printf(
            warnings,
            "No name in the seeds' domains resolves to this host's network "
            "address, so it announces %s. To announce a name, "
            "edit announce-address in kula.conf, and restart the node if it "
            "runs.\n",
            address);
}

const char *
host_address_find(const struct ring_copy *ring, char address[CTL_HOST_MAX],
                  struct buf *warnings)
{
    union socket_end source = {0};
    const char *own = NULL;
    bool has_route = false;

    for (uint32_t i = 0; i < ring->seed_count; i++) {
        union socket_end ends[ENDS_MAX];
        char why[256];
        uint32_t count = socket_resolve(ring->seeds[i], SEEDS_DEFAULT_PORT,
                                        false, ends, ENDS_MAX, why);
        bool is_own = count > 0;

        /* One name for all seeds is not this host's own. */
        for (uint32_t j = 0; j < count; j++) {
            is_own = is_own && socket_can_bind(&ends[j]);
            has_route = has_route || find_source(&ends[j], &source);
        }
        if (is_own && own != NULL) return "several seeds are on this host";
        if (is_own) own = ring->seeds[i];
    }
    if (own != NULL)
        (void)snprintf(address, CTL_HOST_MAX, "%s", own);
    else if (has_route)
        name_new_host(ring, &source, address, warnings);
    else
        return "this host is no seed, and has no route to one";
    return NULL;
}

/* Return a seed's port that `port` should be, or 0 if it is one. With `host`,
 * only that host's seeds count. */
static uint16_t
find_other_port(const struct member_config *config, const char *host,
                int64_t port)
{
    uint16_t other = 0;

    for (uint32_t i = 0; i < config->seed_count; i++) {
        if (host != NULL && strcasecmp(config->seeds[i].host, host) != 0)
            continue;
        if (config->seeds[i].port == port) return 0;
        other = config->seeds[i].port;
    }
    return other;
}

bool
host_address_check_bus(const struct settings *settings, const char *address,
                       char why[HOST_ADDRESS_WHY_BYTES])
{
    int64_t port = settings_int(settings, SETTING_BUS_PORT);
    struct member_config config = seeds_of(settings);
    uint16_t wanted;

    if (port == 0) port = settings_main_port(settings) + SEEDS_BUS_PORT_ABOVE;
    wanted = find_other_port(&config, address, port);
    if (wanted == 0) wanted = find_other_port(&config, NULL, port);
    (void)snprintf(why, HOST_ADDRESS_WHY_BYTES,
                   "the node's bus would be on port %d, but ring-seeds names "
                   "port %u. Set 'bus-port %u' in the ring file.",
                   (int)port, wanted, wanted);
    return wanted == 0;
}

bool
host_address_is_numeric(const char *text)
{
    struct in6_addr address;

    return inet_pton(AF_INET, text, &address) == 1 ||
           inet_pton(AF_INET6, text, &address) == 1;
}

bool
host_address_is_loopback(const char *address)
{
    union socket_end end;

    return socket_parse(address, &end) ? socket_is_loopback(&end)
                                       : strcasecmp(address, "localhost") == 0;
}

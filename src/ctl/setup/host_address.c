#include "ctl/setup/host_address.h"

#include "system/os/net/socket.h"
#include "system/server/seeds.h"

#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

enum { ENDS_MAX = 64 };

/* Connecting a UDP socket only consults the routing table. */
static bool
find_source(const union socket_end *target, char address[CTL_HOST_MAX])
{
    int fd = socket(target->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    union socket_end source = {0};
    socklen_t size = sizeof(source);
    bool is_found;

    if (fd < 0) return false;
    is_found = connect(fd, &target->any, sizeof(*target)) == 0 &&
               getsockname(fd, &source.any, &size) == 0;
    (void)close(fd);
    if (is_found) socket_host(&source, address, CTL_HOST_MAX);
    return is_found;
}

const char *
host_address_find(const struct ring_copy *ring, char address[CTL_HOST_MAX])
{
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
            has_route = has_route || find_source(&ends[j], address);
        }
        if (is_own && own != NULL) return "several seeds are on this host";
        if (is_own) own = ring->seeds[i];
    }
    if (own != NULL) (void)snprintf(address, CTL_HOST_MAX, "%s", own);
    return own != NULL || has_route
               ? NULL
               : "this host is no seed, and has no route to one";
}

bool
host_address_is_loopback(const char *address)
{
    union socket_end end;

    return socket_parse(address, &end) ? socket_is_loopback(&end)
                                       : strcasecmp(address, "localhost") == 0;
}

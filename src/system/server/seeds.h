/*
 * seeds.h - the words of `ring-seeds`.
 */
#ifndef SYSTEM_SERVER_SEEDS_H
#define SYSTEM_SERVER_SEEDS_H

#include "cluster/member/member.h"
#include "config/settings.h"

enum {
    SEEDS_DEFAULT_PORT = 16379,
    SEEDS_BUS_PORT_ABOVE = 10000, /* bus-port 0: so far above `port` */
};

/* "host", "host:port", "[v6]:port", "[v6]", or a bare v6 address. ERR_SYNTAX:
 * no host, or no port. */
WARN_UNUSED int seeds_parse_one(const char *word,
                                char host[MEMBER_ADDRESS_MAX + 1],
                                uint16_t *port);
/* The words of a line, with spaces or commas between. ERR_SYNTAX, ERR_LIMIT
 * (above MEMBER_SEEDS_MAX): `why` says which. */
WARN_UNUSED int seeds_parse(struct bytes line, struct member_config *config,
                            char why[256]);
/* Return the seeds of `settings`, and nothing else. An invalid line has none.
 */
struct member_config seeds_of(const struct settings *settings);
/* Write this host's name in the domain of `seed`, or return false. */
bool seeds_name_beside(const char *seed, char *out, size_t room);

#endif

/*
 * host_address.h - find the address that a joining host should announce, and
 * check that other nodes will find its bus.
 */
#ifndef CTL_SETUP_HOST_ADDRESS_H
#define CTL_SETUP_HOST_ADDRESS_H

#include "ctl/setup/ring_copy.h"

enum { HOST_ADDRESS_WHY_BYTES = 256 };

/* Choose the seed that names this host, or else its own name if the seeds have
 * names, or else the address that routes to a seed. It sends nothing to them.
 * Returns NULL, or why there is no answer. */
const char *host_address_find(const struct ring_copy *ring,
                              char address[CTL_HOST_MAX], struct buf *warnings);
/* Return false, and why, if the bus port is not that of the seed `address`. A
 * host that is no seed may have the port of any seed. */
bool host_address_check_bus(const struct settings *settings,
                            const char *address,
                            char why[HOST_ADDRESS_WHY_BYTES]);
/* Return true for an IP address in its usual form. Unlike the resolver, this
 * does not take "1" for 0.0.0.1. */
bool host_address_is_numeric(const char *text);
bool host_address_is_loopback(const char *address);

#endif

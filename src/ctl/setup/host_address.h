/*
 * host_address.h - find the address that a joining host should announce.
 */
#ifndef CTL_SETUP_HOST_ADDRESS_H
#define CTL_SETUP_HOST_ADDRESS_H

#include "ctl/setup/ring_copy.h"

/* Choose the seed that names this host, or else the address that routes to a
 * seed. It sends nothing to them. Returns NULL, or why there is no answer. */
const char *host_address_find(const struct ring_copy *ring,
                              char address[CTL_HOST_MAX]);
bool host_address_is_loopback(const char *address);

#endif

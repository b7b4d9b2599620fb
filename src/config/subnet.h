/*
 * subnet.h - ranges of IP addresses. IPv4 is kept as IPv4-mapped IPv6.
 */
#ifndef CONFIG_SUBNET_H
#define CONFIG_SUBNET_H

#include "base/bytes.h"

enum { SUBNET_BITS = 128, SUBNETS_MAX = 16 };

struct subnet {
    uint8_t address[SUBNET_BITS / 8];
    uint8_t bits; /* of the prefix */
};

struct subnets {
    uint8_t count;
    struct subnet list[SUBNETS_MAX];
};

/* Parse ADDRESS or ADDRESS/BITS. Return false if it is malformed. */
bool subnet_parse(struct bytes text, struct subnet *subnet);
/* Return the bits of the longest prefix that contains the host, or -1. */
int subnet_match(const struct subnets *subnets, const struct subnet *host);
/* Collect one rack's subnets from the value of rack-subnets. */
void subnet_of_rack(const char *pairs, const char *rack, struct subnets *found);

#endif

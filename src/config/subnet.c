#include "config/subnet.h"

#include "base/ascii.h"
#include "base/number.h"

#include <arpa/inet.h>

enum { IPV4_BITS = 32, IPV4_AT = 12 };

bool
subnet_parse(struct bytes text, struct subnet *subnet)
{
    char copy[INET6_ADDRSTRLEN + sizeof("/128")] = "", *slash;
    int64_t width = SUBNET_BITS, bits;

    if (text.size == 0 || text.size >= sizeof(copy)) return false;
    memcpy(copy, text.data, text.size);
    if (strlen(copy) != text.size) return false;
    if ((slash = strchr(copy, '/')) != NULL) *slash = '\0';
    *subnet = (struct subnet){0};
    memset(subnet->address + IPV4_AT - 2, 0xff, 2);
    if (inet_pton(AF_INET, copy, subnet->address + IPV4_AT) == 1) {
        width = IPV4_BITS;
    } else if (inet_pton(AF_INET6, copy, subnet->address) != 1) {
        return false;
    }
    bits = width;
    if (slash != NULL && (!number_parse_int(bytes_str(slash + 1), &bits) ||
                          bits < 0 || bits > width))
        return false;
    subnet->bits = (uint8_t)(SUBNET_BITS - width + bits);
    return true;
}

static bool
contains(const struct subnet *subnet, const struct subnet *host)
{
    uint32_t whole = subnet->bits / 8U, rest = subnet->bits % 8U;

    return memcmp(subnet->address, host->address, whole) == 0 &&
           (rest == 0 ||
            (subnet->address[whole] ^ host->address[whole]) >> (8 - rest) == 0);
}

int
subnet_match(const struct subnets *subnets, const struct subnet *host)
{
    int longest = -1;

    for (uint32_t i = 0; i < subnets->count; i++) {
        const struct subnet *subnet = &subnets->list[i];

        if (subnet->bits > longest && contains(subnet, host))
            longest = subnet->bits;
    }
    return longest;
}

void
subnet_of_rack(const char *pairs, const char *rack, struct subnets *found)
{
    *found = (struct subnets){0};
    while (pairs[0] != '\0' && found->count < SUBNETS_MAX) {
        struct bytes name = ascii_take_word(&pairs),
                     range = ascii_take_word(&pairs);

        if (bytes_equal(name, bytes_str(rack)) &&
            subnet_parse(range, &found->list[found->count]))
            found->count++;
    }
}

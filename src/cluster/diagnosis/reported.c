#include "cluster/diagnosis/reported.h"

#include "base/buf.h"

struct reported
reported_finding(struct datum finding)
{
    return (struct reported){
        .code = finding_find(datum_text(finding, "code")),
        .summary = bytes_str(datum_text(finding, "summary")),
        .address = bytes_str(datum_text(finding, "address"))};
}

bool
reported_cannot_dial(const struct reported *reported, struct datum row)
{
    const char *host = datum_text(row, "host");
    struct buf address = {0};
    bool is_same;

    if (reported->address.size == 0) return false;
    buf_must_printf(&address,
                    strchr(host, ':') != NULL ? "[%s]:%lld" : "%s:%lld", host,
                    (long long)datum_int(row, "bus_port"));
    is_same = bytes_equal(buf_bytes(&address), reported->address);
    buf_deinit(&address);
    return is_same;
}

enum refusal
reported_refusal(struct datum status)
{
    for (enum refusal one = REFUSAL_MEMORY; one <= REFUSAL_OWNER; one++)
        if (datum_is(status, "refusal_code", finding_refusal_name(one)))
            return one;
    return REFUSAL_NONE;
}

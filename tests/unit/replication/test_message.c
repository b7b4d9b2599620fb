#include "cluster/replication/log/message.h"
#include "cluster/replication/log/set.h"
#include "support/case.h"

CASE(set_status, the_numbers_among_its_flags_do_not_overlap)
{
    enum { DISKS = RSET_DISK_FULL + 1, PRIORITIES = RSET_FIRST_CHOICE + 1 };

    for (uint32_t i = 0; i < DISKS * PRIORITIES * PRIORITIES; i++) {
        struct set_status sent = {
            .disk = (uint8_t)(i % DISKS),
            .has_declined = i % 2,
            .wants_to_lead = (uint8_t)(i / DISKS % PRIORITIES),
            .awaited_priority = (uint8_t)(i / DISKS / PRIORITIES)};
        struct set_status got;
        struct buf out = {0};
        struct wire_reader in;

        set_status_write(&sent, &out);
        in = wire_reader(buf_bytes(&out));
        got = set_status_read(&in);
        cr_assert(wire_is_done(&in) && !in.is_bad);
        cr_assert(eq(u8, got.disk, sent.disk));
        cr_assert(eq(u8, got.wants_to_lead, sent.wants_to_lead));
        cr_assert(eq(u8, got.awaited_priority, sent.awaited_priority));
        cr_assert(got.has_declined == sent.has_declined);
        buf_deinit(&out);
    }
}

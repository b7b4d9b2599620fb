#include "cluster/diagnosis/diagnosis.h"

#include "cluster/diagnosis/outage_report.h"
#include "ring/half.h"

static bool
is_awaited(const struct diagnosis_input *input,
           const struct diagnosis_member *member)
{
    (void)input;
    return member->is_awaited;
}

static void
report_transactions(struct writer *writer)
{
    uint32_t count = writer->input->stuck_transactions;

    buf_must_printf(&writer->text,
                    "%u prepared %s stuck, and commands on %s keys fail", count,
                    count == 1 ? "transaction or hold is"
                               : "transactions or holds are",
                    count == 1 ? "its" : "their");
    writer_end_summary(writer);
    writer_say(writer, ". The replica set of ");
    writer_say_names(writer, is_awaited);
    writer_say(writer,
               " needs a quorum again, or its lost members must be removed.");
    writer_emit(writer, FINDING_TRANSACTIONS_STUCK, 0, 0);
}

static void
say_disk_trouble(struct writer *writer)
{
    writer_say(writer, writer->input->has_failed_save
                           ? " cannot save a snapshot"
                           : " cannot write its commit log");
    if (writer->input->lacks_permission) {
        writer_say(writer, ": permission denied. Let its account write to its "
                           "data directory.");
    } else {
        writer_say(writer, ". Repair its disk, or free space on it. See:");
        buf_must_printf(&writer->command, "kula-ctl disk");
    }
}

static void
report_full(struct writer *writer, const struct diagnosis_member *self)
{
    enum refusal refusal = writer->input->refusal;
    enum finding_code code = FINDING_LOG_UNWRITABLE;
    uint32_t slots = ring_map_owned(writer->input->map, self->number);

    /* The other owner reports itself, with the remedy. */
    if (slots == 0 || refusal == REFUSAL_OWNER) return;
    if (refusal == REFUSAL_DISK && writer->input->member_count > 1) {
        code = FINDING_COPY_UNWRITABLE;
        writer_say(writer, "On ");
        writer_say_share(writer, slots);
        writer_say(writer, ", writes fail if they need this node's copy");
    } else {
        writer_say(writer, "Writes that add data can fail on ");
        writer_say_share(writer, slots);
    }
    writer_end_summary(writer);
    writer_say(writer, ", because ");
    writer_concern(writer, self);
    writer_say_name(writer, self);
    if (refusal == REFUSAL_MEMORY) {
        code = FINDING_MEMORY_FULL;
        writer_say(writer,
                   " has reached maxmemory. Delete keys, add a node, or raise "
                   "the limit:");
        buf_must_printf(&writer->command, "kula-ctl config set maxmemory SIZE");
    } else if (refusal == REFUSAL_TIER) {
        code = FINDING_TIER_FULL;
        writer_say(writer,
                   " has reached disk-max-bytes. Delete keys, add a node, or "
                   "restart it with a higher limit.");
    } else {
        say_disk_trouble(writer);
    }
    writer_emit(writer, code, WRITES, slots);
}

static void
report_sick(struct writer *writer, const struct diagnosis_member *member)
{
    writer_say_name(writer, member);
    buf_must_printf(
        &writer->text,
        " %s. It yields its primaries until it has been stable for a while.",
        member->sickness);
    writer_concern(writer, member);
    writer_emit(writer, FINDING_NODE_SICK, 0, member->slots);
}

static void
report_lag(struct writer *writer, const struct diagnosis_member *member)
{
    writer_say_name(writer, member);
    buf_must_printf(&writer->text,
                    " stays more than a second behind its primary. Its network "
                    "or CPU does not keep up with the writes.");
    writer_concern(writer, member);
    writer_emit(writer, FINDING_NODE_LAGS, 0, member->slots);
}

/* ---- clocks ---- */

/* Return the member with the median clock, or NULL if all are close enough.
 * The ring's time has half a vote, which decides between two clocks. */
static const struct diagnosis_member *
find_reference_clock(const struct diagnosis_input *input)
{
    const struct diagnosis_member *end = input->members + input->member_count;
    const struct diagnosis_member *median = NULL, *one, *other;
    uint64_t least_ms = UINT64_MAX;
    bool is_skewed = false;

    for (one = input->members; one < end; one++) {
        int64_t off_ms = one->clock_offset_ms - input->ring_offset_ms;
        uint64_t sum_ms = (uint64_t)(off_ms < 0 ? -off_ms : off_ms) / 2;

        if (!one->has_clock) continue;
        for (other = input->members; other < end; other++) {
            int64_t ms = one->clock_offset_ms - other->clock_offset_ms;

            if (!other->has_clock) continue;
            sum_ms += (uint64_t)(ms < 0 ? -ms : ms);
            is_skewed |= ms > input->clock_skew_max_ms;
        }
        if (sum_ms >= least_ms) continue;
        least_ms = sum_ms;
        median = one;
    }
    return is_skewed ? median : NULL;
}

/* Of two clocks that are too far apart, one is over half that from the median.
 */
static void
check_clocks(struct writer *writer)
{
    const struct diagnosis_input *input = writer->input;
    const struct diagnosis_member *reference = find_reference_clock(input);

    for (uint32_t i = 0; reference != NULL && i < input->member_count; i++) {
        const struct diagnosis_member *member = &input->members[i];
        int64_t ms = member->clock_offset_ms - reference->clock_offset_ms;
        int64_t size_ms = ms < 0 ? -ms : ms;

        if (!member->has_clock || 2 * size_ms <= input->clock_skew_max_ms)
            continue;
        writer_say(writer, "The clock of ");
        writer_say_name(writer, member);
        buf_must_printf(&writer->text, " is %.2f s %s that of ",
                        (double)size_ms / 1000, ms > 0 ? "ahead of" : "behind");
        writer_say_name(writer, reference);
        writer_say(writer,
                   ". If more clocks go wrong, keys and locks can expire "
                   "early or late. Synchronize the clocks with NTP.");
        writer_concern(writer, member);
        writer_emit(writer, FINDING_CLOCK_SKEW, 0, member->slots);
    }
}

/* ---- settings ---- */

/* A quorum of 1 was never a default, so it counts as deliberate. */
static void
check_quorums(struct writer *writer)
{
    const struct diagnosis_input *input = writer->input;
    const struct impact_quorums *quorums = &input->quorums;
    uint32_t copies = ring_map_copies(input->map), majority = copies / 2 + 1;
    uint32_t slots = ring_map_slot_count(input->map);

    if (quorums->w < 2 || copies < 2) return;
    if (input->replicas->dc_count <= 1 && !input->replicas->is_auto &&
        quorums->r > 1 && quorums->r + quorums->w <= copies) {
        buf_must_printf(&writer->text,
                        "With %u copies, read-quorum %u and write-quorum %u do "
                        "not overlap, so a read can miss an acknowledged "
                        "write. Use majorities:",
                        copies, quorums->r, quorums->w);
        buf_must_printf(&writer->command,
                        "kula-ctl config set read-quorum %u write-quorum %u",
                        majority, majority);
        writer_emit(writer, FINDING_QUORUMS_DISJOINT, 0, slots);
    }
    if (!input->is_conditional_auto || quorums->is_conditional_safe ||
        quorums->is_strict)
        return;
    writer_say(writer,
               "In this ring, conditional-writes auto means available: a "
               "partition can grant a lock twice, and lose or repeat queued "
               "jobs. Set it to available to accept that, or to safe");
    if (input->replicas->dc_count > 1)
        writer_say(writer, ", which waits for the WAN under scope local");
    writer_say(writer, ":");
    buf_must_printf(&writer->command,
                    "kula-ctl config set conditional-writes safe");
    writer_emit(writer, FINDING_LOCKS_UNSAFE, 0, slots);
}

static void
check_rows(struct writer *writer)
{
    const struct diagnosis_input *input = writer->input;

    if (input->row_limit == 0 || input->row_count < input->row_limit / 4 * 3)
        return;
    buf_must_printf(
        &writer->text,
        "Present and removed members take %u of the member table's %u rows. No "
        "node can join when it is full. The ring frees removed members' rows "
        "once the upgrade is finalized and every member is up. See:",
        input->row_count, input->row_limit);
    buf_must_printf(&writer->command, "kula-ctl upgrade status");
    writer_emit(writer, FINDING_MEMBER_TABLE_FILLING, 0, 0);
}

/* ---- racks ---- */

static bool
is_same_rack(const struct diagnosis_member *a, const struct diagnosis_member *b)
{
    return a->dc == b->dc && strcmp(a->rack, b->rack) == 0;
}

static bool
is_alone_in_rack(const struct diagnosis_input *input,
                 const struct diagnosis_member *member)
{
    uint32_t i;

    for (i = 0; i < input->member_count; i++) {
        const struct diagnosis_member *other = &input->members[i];

        if (other != member && other->slots > 0 && is_same_rack(member, other))
            return false;
    }
    return true;
}

/* Return true if the member owns every slot because it is its rack's only node,
 * while the nodes of another rack share theirs. */
static bool
is_bottleneck(const struct diagnosis_input *input,
              const struct diagnosis_member *member)
{
    uint32_t all = ring_map_slot_count(input->map), i;

    if (member->slots < all || !is_alone_in_rack(input, member)) return false;
    for (i = 0; i < input->member_count; i++) {
        const struct diagnosis_member *other = &input->members[i];

        if (other->slots > 0 && other->slots < all &&
            share_copies(input, member, other) &&
            !is_alone_in_rack(input, other))
            return true;
    }
    return false;
}

/* Return the newest owner of the rack that has the most owners. */
static uint32_t
find_surplus(const struct diagnosis_input *input)
{
    const struct diagnosis_member *end = input->members + input->member_count;
    uint64_t best = 0;

    for (const struct diagnosis_member *one = input->members; one < end;
         one++) {
        uint64_t owners = 0;

        if (one->slots == 0) continue;
        for (const struct diagnosis_member *other = input->members; other < end;
             other++)
            owners += other->slots > 0 && is_same_rack(one, other);
        best = max_u64(best, owners << 32 | one->number);
    }
    return (uint32_t)best;
}

static void
recommend_promotion(struct writer *writer)
{
    const struct diagnosis_input *input = writer->input;
    const struct diagnosis_member *end = input->members + input->member_count;
    const struct diagnosis_member *spare, *lone;

    for (spare = input->members; spare < end; spare++) {
        if (!spare->is_spare || spare->slots > 0 || !spare->is_reachable)
            continue;
        for (lone = input->members; lone < end; lone++) {
            if (!is_same_rack(spare, lone) || !is_bottleneck(input, lone))
                continue;
            buf_must_printf(&writer->text,
                            " Rack %s already has a spare:", spare->rack);
            buf_must_printf(&writer->command, "kula-ctl promote");
            writer_add_argument(writer, spare);
            return;
        }
    }
}

void
diagnosis_check_racks(const struct diagnosis_input *input,
                      const struct diagnosis_sink *sink)
{
    struct writer writer = {.input = input, .sink = sink};
    uint32_t count = writer_count_members(input, is_bottleneck), said = 0, i;

    if (count == 0) return;
    writer_say(&writer, "The racks are uneven: ");
    writer_say_names(&writer, is_bottleneck);
    writer_say(&writer, count == 1
                            ? " is alone in its rack and holds every key, so "
                              "the ring holds no more than that node can. Add "
                              "a node to rack "
                            : " are alone in their racks and hold every key, "
                              "so the ring holds no more than one node can. "
                              "Add a node to each of the racks ");
    for (i = 0; i < input->member_count; i++) {
        if (!is_bottleneck(input, &input->members[i])) continue;
        writer_say_separator(&writer, said++, count);
        writer_say(&writer, input->members[i].rack);
    }
    writer_say(&writer, ".");
    if (input->lacks_one_node)
        buf_must_printf(&writer.text,
                        " One more node there restores a copy on every node. "
                        "Or undo the division with 'kula-ctl retire %u'.",
                        find_surplus(input));
    recommend_promotion(&writer);
    writer_emit(&writer, FINDING_RACKS_UNEVEN, 0,
                ring_map_slot_count(input->map));
}

/* ---- a fragile or lopsided layout ---- */

static bool
is_owner(const struct diagnosis_input *input,
         const struct diagnosis_member *member)
{
    (void)input;
    return member->slots > 0;
}

static bool
is_unsteady(const struct diagnosis_input *input,
            const struct diagnosis_member *member)
{
    return !member->is_reachable ||
           member->slots != ring_map_owned(input->map, member->number);
}

/* Return true for the first owner in each rack of a data centre with two. */
static bool
heads_one_of_two_racks(const struct diagnosis_input *input,
                       const struct diagnosis_member *member)
{
    const struct diagnosis_member *second = NULL;

    for (uint32_t i = 0; i < input->member_count; i++) {
        const struct diagnosis_member *other = &input->members[i];

        if (other->slots == 0 || other->dc != member->dc) continue;
        if (is_same_rack(member, other)) {
            if (other < member) return false;
            continue;
        }
        if (second != NULL && !is_same_rack(second, other)) return false;
        second = other;
    }
    return member->slots > 0 && second != NULL;
}

/* With a `lost` of NULL, all members are up. */
static struct impact
measure_without_rack(const struct diagnosis_input *input,
                     const struct diagnosis_member *lost)
{
    enum impact_state states[RING_NUMBERS] = {IMPACT_UNREACHABLE};

    for (uint32_t i = 0; i < input->member_count; i++) {
        if (lost == NULL || !is_same_rack(lost, &input->members[i]))
            states[input->members[i].number] = IMPACT_UP;
    }
    return impact_measure(input->map, input->primaries, states,
                          &input->quorums);
}

/* Return true if the rest of the data centre would be too few to serve. */
static bool
is_in_dominant_rack(const struct diagnosis_input *input,
                    const struct diagnosis_member *lost)
{
    struct half half = {.dc = lost->dc};

    for (uint32_t i = 0; i < input->member_count; i++) {
        const struct diagnosis_member *member = &input->members[i];

        if (member->slots == 0) continue;
        half_add(&half, (struct half_owner){
                            member->dc, ring_name_hash(bytes_str(member->rack)),
                            !is_same_rack(lost, member)});
    }
    return half.local.on_side > 0 && !half_is_met(&half);
}

static void
check_dominant_rack(struct writer *writer)
{
    const struct diagnosis_input *input = writer->input;

    for (uint32_t i = 0; input->needs_half && i < input->member_count; i++) {
        if (!is_in_dominant_rack(input, &input->members[i])) continue;
        buf_must_printf(
            &writer->text,
            "Losing rack %s would stop all commands, because it has "
            "more than half of the owners. Add nodes to the other "
            "racks.",
            input->members[i].rack);
        writer_emit(writer, FINDING_RACK_VITAL, 0,
                    ring_map_slot_count(input->map));
        return;
    }
}

static void
check_fragility(struct writer *writer)
{
    const struct diagnosis_input *input = writer->input;
    uint32_t slots = measure_without_rack(input, NULL).at_risk;

    if (slots > 0) {
        writer_say(writer, "Losing one node would stop some commands on ");
        writer_say_share(writer, slots);
        writer_say(writer,
                   ". Three copies on three nodes, with the default quorums, "
                   "prevent that.");
        writer_emit(writer, FINDING_NODE_VITAL, 0, slots);
        return;
    }
    check_dominant_rack(writer);
    for (uint32_t i = 0; i < input->member_count; i++) {
        const struct diagnosis_member *member = &input->members[i];

        if (!heads_one_of_two_racks(input, member)) continue;
        slots = measure_without_rack(input, member).affected;
        if (slots == 0) continue;
        buf_must_printf(&writer->text,
                        "Losing rack %s would stop some commands on ",
                        member->rack);
        writer_say_share(writer, slots);
        writer_say(
            writer,
            ". Put a node in a third rack; with a disk tier, it can be small.");
        writer_emit(writer, FINDING_RACK_VITAL, 0, slots);
    }
}

static double
room_per_slot(const struct diagnosis_member *member)
{
    return (double)member->capacity_mb / member->slots;
}

/* Return true if the member's rack has one copy of each key, whatever the
 * weights are. */
static bool
is_rack_share_fixed(const struct diagnosis_input *input,
                    const struct diagnosis_member *member)
{
    uint32_t slots = 0;

    for (uint32_t i = 0; i < input->member_count; i++)
        if (is_same_rack(member, &input->members[i]))
            slots += input->members[i].slots;
    return slots == ring_map_slot_count(input->map);
}

/* Return true if a lower weight would move keys from one to the other. */
static bool
can_shift_keys(const struct diagnosis_input *input,
               const struct diagnosis_member *from,
               const struct diagnosis_member *to)
{
    return to->slots < ring_map_slot_count(input->map) &&
           share_copies(input, from, to) &&
           (is_same_rack(from, to) || (!is_rack_share_fixed(input, from) &&
                                       !is_rack_share_fixed(input, to)));
}

/* Equal nodes with unequal shares are a matter of racks, and a small node with
 * a small weight is no limit. Disks are often far larger than they need be, so
 * one larger node means nothing either. */
static void
check_smallest(struct writer *writer)
{
    const double clearly = 1.25;
    const struct diagnosis_input *input = writer->input;
    const struct diagnosis_member *end = input->members + input->member_count;
    const struct diagnosis_member *least = NULL, *one;
    uint32_t larger = 0;
    bool can_shift = false;

    for (one = input->members; one < end; one++) {
        if (one->slots > 0 && one->capacity_mb > 0 &&
            (least == NULL || room_per_slot(one) < room_per_slot(least)))
            least = one;
    }
    if (least == NULL) return;
    for (one = input->members; one < end; one++) {
        if (one->slots == 0 ||
            one->capacity_mb <= clearly * least->capacity_mb ||
            room_per_slot(one) <= clearly * room_per_slot(least))
            continue;
        larger++;
        can_shift |= can_shift_keys(input, least, one);
    }
    if (2 * larger < writer_count_members(input, is_owner)) return;
    writer_say(writer, "The smallest owner limits the ring: ");
    writer_say_name(writer, least);
    writer_concern(writer, least);
    buf_must_printf(&writer->text,
                    " is full at %u MB, while others have space left. Raise "
                    "its maxmemory, or its disk-max-bytes.",
                    least->capacity_mb);
    if (can_shift) {
        writer_say(writer,
                   " Or give each node a weight in proportion to its size:");
        buf_must_printf(&writer->command, "kula-ctl weight");
        writer_add_argument(writer, least);
        buf_must_printf(&writer->command, " WEIGHT");
    }
    writer_emit(writer, FINDING_OWNER_SMALL, 0, least->slots);
}

void
diagnosis_run(const struct diagnosis_input *input,
              const struct diagnosis_sink *sink)
{
    struct writer writer = {.input = input, .sink = sink};
    uint32_t i;

    outage_report(&writer);
    if (input->stuck_transactions > 0) report_transactions(&writer);
    for (i = 0; i < input->member_count; i++) {
        if (input->members[i].is_self && input->refusal != REFUSAL_NONE)
            report_full(&writer, &input->members[i]);
        if (input->members[i].sickness != NULL && !input->members[i].is_failed)
            report_sick(&writer, &input->members[i]);
        else if (input->members[i].lags)
            report_lag(&writer, &input->members[i]);
    }
    check_clocks(&writer);
    check_quorums(&writer);
    check_rows(&writer);
    diagnosis_check_racks(input, sink);
    if (writer_count_members(input, is_owner) < 2 ||
        writer_count_members(input, is_unsteady) > 0)
        return;
    check_fragility(&writer);
    check_smallest(&writer);
}

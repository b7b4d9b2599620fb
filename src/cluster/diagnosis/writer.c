#include "cluster/diagnosis/writer.h"

enum { NAMES_LISTED = 6 }; /* in a sentence; a command has all */

void
writer_say(struct writer *writer, const char *text)
{
    buf_must_add(&writer->text, text, strlen(text));
}

void
writer_end_summary(struct writer *writer)
{
    writer->summary_size = writer->text.used;
}

void
writer_concern(struct writer *writer, const struct diagnosis_member *member)
{
    buf_must_add(&writer->nodes, &member->number, sizeof(member->number));
}

void
writer_emit(struct writer *writer, enum finding_code code, uint32_t failing,
            uint32_t slots)
{
    struct finding finding = {
        .code = code,
        .nodes = (const void *)writer->nodes.data,
        .node_count = (uint32_t)(writer->nodes.used / sizeof(uint32_t)),
        .classes = failing,
        .slots = slots,
        .summary_size = writer->summary_size};
    size_t i;

    for (i = 0; i < writer->text.used; i++) {
        char *c = &writer->text.data[i];

        if (*c < ' ' || *c > '~') *c = '?';
    }
    buf_must_add(&writer->text, "", 1);
    buf_must_add(&writer->command, "", 1);
    finding.text = writer->text.data;
    finding.command = writer->command.data;
    writer->sink->take(writer->sink->self, &finding);
    buf_deinit(&writer->text);
    buf_deinit(&writer->command);
    buf_deinit(&writer->nodes);
    *writer = (struct writer){.input = writer->input, .sink = writer->sink};
}

void
writer_say_share(struct writer *writer, uint32_t slots)
{
    uint32_t all = ring_map_slot_count(writer->input->map);
    uint32_t tenths = (uint32_t)max_u64(slots * 1000 / all, 1);

    if (slots == all)
        writer_say(writer, "all keys");
    else
        buf_must_printf(&writer->text, "%u.%u%% of the keys", tenths / 10,
                        tenths % 10);
}

void
writer_say_separator(struct writer *writer, uint32_t index, uint32_t count)
{
    if (index > 0) writer_say(writer, index + 1 == count ? " and " : ", ");
}

/* Return true if kula-ctl and a shell take the name to mean this member. */
static bool
has_usable_name(const struct diagnosis_input *input,
                const struct diagnosis_member *member)
{
    const char *c;
    bool has_letter = false;
    uint32_t i;

    for (c = member->name; *c != '\0'; c++) {
        bool is_letter = (*c | 0x20) >= 'a' && (*c | 0x20) <= 'z';

        if (!is_letter && strchr("0123456789._-", *c) == NULL) return false;
        has_letter |= is_letter;
    }
    for (i = 0; i < input->member_count; i++) {
        if (&input->members[i] != member &&
            strcmp(input->members[i].name, member->name) == 0)
            return false;
    }
    return has_letter && member->name[0] != '-';
}

void
writer_say_name(struct writer *writer, const struct diagnosis_member *member)
{
    if (has_usable_name(writer->input, member))
        writer_say(writer, member->name);
    else if (member->address[0] != '\0')
        buf_must_printf(&writer->text, "node %u (%s)", member->number,
                        member->address);
    else
        buf_must_printf(&writer->text, "node %u", member->number);
}

void
writer_add_argument(struct writer *writer,
                    const struct diagnosis_member *member)
{
    if (has_usable_name(writer->input, member) && !member->has_heir)
        buf_must_printf(&writer->command, " %s", member->name);
    else
        buf_must_printf(&writer->command, " %u", member->number);
}

uint32_t
writer_count_members(const struct diagnosis_input *input, member_test *test)
{
    uint32_t count = 0, i;

    for (i = 0; i < input->member_count; i++)
        count += test(input, &input->members[i]);
    return count;
}

void
writer_say_names(struct writer *writer, member_test *test)
{
    const struct diagnosis_input *input = writer->input;
    uint32_t count = writer_count_members(input, test), said = 0, i;

    for (i = 0; i < input->member_count; i++) {
        if (!test(input, &input->members[i])) continue;
        writer_concern(writer, &input->members[i]);
        if (said == NAMES_LISTED) continue;
        writer_say_separator(writer, said++, count);
        writer_say_name(writer, &input->members[i]);
    }
    if (said < count)
        buf_must_printf(&writer->text, " and %u more", count - said);
}

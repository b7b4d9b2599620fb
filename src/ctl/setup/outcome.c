#include "ctl/setup/outcome.h"

#include "config/text_file.h"

void
outcome_init(struct outcome *outcome, const struct ctl *ctl)
{
    *outcome = (struct outcome){0};
    json_begin(&outcome->json, &outcome->object, ctl->verb->name);
    json_bool(&outcome->json, "ok", true);
}

void
outcome_put_array(struct json *json, const char *name, struct bytes lines)
{
    json_open(json, name, '[');
    while (lines.size > 0)
        json_bytes(json, NULL, text_file_trim(text_file_next_line(&lines)));
    json_close(json, ']');
}

static void
put_lines(struct buf *out, const char *prefix, struct bytes lines)
{
    while (lines.size > 0) {
        struct bytes line = text_file_next_line(&lines);

        buf_must_printf(out, "%s%.*s", prefix, (int)line.size, line.data);
    }
}

static void
put_steps(struct buf *out, struct bytes lines)
{
    for (int number = 1; lines.size > 0; number++) {
        struct bytes line = text_file_next_line(&lines);

        if (number == 1 && lines.size == 0) {
            buf_must_printf(out, "Next: ");
        } else {
            buf_must_printf(out, "%s%d. ", number == 1 ? "Next:\n" : "",
                            number);
        }
        buf_must_add(out, line.data, line.size);
    }
}

int
outcome_finish(struct outcome *outcome, const struct ctl *ctl, int code)
{
    outcome_put_array(&outcome->json, "warnings",
                      buf_bytes(&outcome->warnings));
    outcome_put_array(&outcome->json, "next", buf_bytes(&outcome->steps));
    json_finish(&outcome->json);
    put_lines(&outcome->done, "Warning: ", buf_bytes(&outcome->warnings));
    put_steps(&outcome->done, buf_bytes(&outcome->steps));
    if (code == CTL_OK)
        ctl_print(ctl->is_json ? &outcome->object : &outcome->done);
    buf_deinit(&outcome->object);
    buf_deinit(&outcome->done);
    buf_deinit(&outcome->warnings);
    buf_deinit(&outcome->steps);
    return code;
}

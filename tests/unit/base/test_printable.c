#include "base/printable.h"

#include "base/rng.h"
#include "support/case.h"

static void
expect_name(struct bytes name, const char *shown)
{
    struct buf out = {0};

    printable_add_name(&out, name);
    buf_must_add(&out, "", 1);
    cr_assert_str_eq(out.data, shown);
    buf_deinit(&out);
}

CASE(printable, keeps_utf8_and_escapes_the_rest)
{
    expect_name(BYTES_LIT("заказ: Größe 鍵 🔑"), "заказ: Größe 鍵 🔑");
    expect_name(BYTES_LIT("\033[m\0\n\x7f"), "\\x1b[m\\x00\\x0a\\x7f");
    expect_name(BYTES_LIT("\\x1b\""), "\\\\x1b\\\"");
    expect_name(BYTES_LIT("\xc2\x9b"), "\\xc2\\x9b");          /* CSI */
    expect_name(BYTES_LIT("\xe2\x80\x8f"), "\\xe2\\x80\\x8f"); /* RLM */
    expect_name(BYTES_LIT("\xc0\xaf\xed\xa0\x80\xd0"),
                "\\xc0\\xaf\\xed\\xa0\\x80\\xd0");
}

CASE(printable, a_copy_ends_between_characters_and_is_final)
{
    char text[24], once[32], twice[sizeof(once)];
    struct rng rng = {1};

    printable_copy(once, 4, BYTES_LIT("ßß"));
    cr_assert_str_eq(once, "ß");
    for (int round = 0; round < 10000; round++) {
        for (size_t i = 0; i < sizeof(text); i++)
            text[i] = (char)rng_next(&rng);
        printable_copy(once, sizeof(once), bytes_of(text, sizeof(text)));
        printable_copy(twice, sizeof(twice), bytes_str(once));
        cr_assert_str_eq(once, twice);
    }
}

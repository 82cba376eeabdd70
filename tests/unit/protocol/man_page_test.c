/* What manual pages make of text: roff prints it as it was written. */
#include "common/text/man_page.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void expect_text(const char *text, const char *page)
{
    char *written = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&written, &size);
    assert_non_null(out);
    man_page_text(out, text);
    (void)fclose(out);
    assert_string_equal(written, page);
    free(written);
}

static void text_is_no_request_and_no_escape(void **state)
{
    (void)state;
    expect_text(".SH is text", ".PP\n\\&.SH is text\n");
    expect_text("'br is text", ".PP\n\\(aqbr is text\n");
    expect_text("a\\fBb --c", ".PP\na\\(rsfBb \\-\\-c\n");
    expect_text("id=peer, \xE2\x80\xA6", ".PP\nid=peer, \\[u2026]\n");
}

static void long_lines_are_broken_between_words(void **state)
{
    (void)state;
    expect_text("0123456789012345678901234567890123456789012345678901234567890123456789 ...",
                ".PP\n0123456789012345678901234567890123456789012345678901234567890123456789\n\\&...\n");
}

static void paragraphs_and_indented_lines_stay(void **state)
{
    (void)state;
    expect_text("One.\n\nTwo:\n  a\n  b\n", ".PP\nOne.\n.PP\nTwo:\n.br\n\\ \\ a\n.br\n\\ \\ b\n");
}

static void options_are_shown_unless_they_are_hidden(void **state)
{
    static const struct argp_option options[] = {{NULL, 0, NULL, 0, "Title", 0},
                                                 {"output", 'o', "text|json", 0, "form", 0},
                                                 {"old", 1, NULL, OPTION_HIDDEN, NULL, 0},
                                                 {NULL, 'h', NULL, OPTION_HIDDEN, NULL, 0},
                                                 {"try", 1, NULL, 0, "once", 0},
                                                 {0}};
    char page[512] = "";
    (void)state;
    FILE *out = fmemopen(page, sizeof(page), "w");
    assert_non_null(out);
    man_page_options(out, options);
    (void)fclose(out);
    assert_string_equal(page, ".SS \"Title\"\n"
                              ".TP\n\\fB\\-o\\fR, \\fB\\-\\-output\\fR=\\fItext|json\\fR\nform\n"
                              ".TP\n\\fB\\-\\-try\\fR\nonce\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text_is_no_request_and_no_escape),
        cmocka_unit_test(long_lines_are_broken_between_words),
        cmocka_unit_test(paragraphs_and_indented_lines_stay),
        cmocka_unit_test(options_are_shown_unless_they_are_hidden),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

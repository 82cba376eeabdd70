/* The UTF-8 decoder against an encoder, for all code points and all short byte sequences. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/utf8.h"

static size_t encode(uint32_t code, uint8_t out[UTF8_BYTES_MAX])
{
    static const uint8_t marks[] = {0, 0, 0xC0, 0xE0, 0xF0};
    size_t size = 1U + (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    for (size_t i = size - 1; i > 0; i--, code >>= 6) {
        out[i] = (uint8_t)(0x80 | (code & 0x3F));
    }
    out[0] = (uint8_t)(marks[size] | code);
    return size;
}

static void exactly_the_scalar_values_decode(void **state)
{
    (void)state;
    for (uint32_t code = 0; code < 0x200000; code++) {
        uint8_t bytes[UTF8_BYTES_MAX];
        uint32_t decoded = UINT32_MAX;
        size_t size = encode(code, bytes);
        bool valid = code < 0xD800 || (code > 0xDFFF && code < 0x110000);
        assert_int_equal(utf8_decode(bytes, size - 1, &decoded), 0);
        assert_int_equal(utf8_decode(bytes, size, &decoded), valid ? size : 0);
        assert_int_equal(decoded, valid ? code : UINT32_MAX);
    }
}

static void only_the_shortest_form_decodes(void **state)
{
    static const uint8_t rest[] = {0x00, 0x7F, 0x80, 0xBF, 0xC0};
    (void)state;
    for (unsigned i = 0; i < 0x10000 * 25; i++) {
        uint8_t bytes[] = {(uint8_t)i, (uint8_t)(i >> 8), rest[(i >> 16) % 5], rest[(i >> 16) / 5]};
        uint8_t again[UTF8_BYTES_MAX];
        uint32_t code = 0;
        size_t size = utf8_decode(bytes, sizeof bytes, &code);
        assert_true(size == 0 || (encode(code, again) == size && memcmp(bytes, again, size) == 0));
    }
}

/* The sanitizer would report a read after the terminator. */
static void a_terminator_ends_a_character(void **state)
{
    char *text = strdup("\xF0");
    uint32_t code = 0;
    (void)state;
    assert_int_equal(utf8_decode(text, UTF8_BYTES_MAX, &code), 0);
    free(text);
}

static void the_unsafe_characters_are_frozen(void **state)
{
    static const uint32_t ranges[][2] = {{0, 0x1F},        {0x7F, 0x9F},     {0x61C, 0x61C},
                                         {0x200E, 0x200F}, {0x2028, 0x202E}, {0x2066, 0x2069}};
    (void)state;
    for (uint32_t code = 0; code < 0x110000; code++) {
        bool listed = false;
        for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++) {
            listed = listed || (code >= ranges[i][0] && code <= ranges[i][1]);
        }
        assert_int_equal(utf8_is_unsafe(code), listed);
        assert_int_equal(utf8_is_control(code), listed && code < 0x100);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(exactly_the_scalar_values_decode),
        cmocka_unit_test(only_the_shortest_form_decodes),
        cmocka_unit_test(a_terminator_ends_a_character),
        cmocka_unit_test(the_unsafe_characters_are_frozen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

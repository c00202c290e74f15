/* Criterion initializes libgit2 in the process of every test case, which then parses all of the
 * host's certificates. That is a third of a small case's time. Criterion uses the library only for
 * the diffs of <criterion/new/assert.h>, which no test includes. */
int git_libgit2_init(void);
int git_libgit2_shutdown(void);

int git_libgit2_init(void)
{
    return 1;
}

int git_libgit2_shutdown(void)
{
    return 0;
}

#!/bin/sh
# Stands in for a test program in the tests of live.rs: --ignored --exact NAME.
# `absent` is not a test, `unsteady` fails on its first run in a folder, and all others pass.
echo "$3" >>started
if [ "$3" = absent ]; then
    echo "test result: ok. 0 passed;"
elif [ "$3" = unsteady ] && [ ! -e tried ]; then
    touch tried
    exit 101
else
    echo "test result: ok. 1 passed;"
fi

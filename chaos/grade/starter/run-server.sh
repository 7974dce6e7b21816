#!/bin/sh
# Starts one server, as the assignment asks: ./run-server.sh CONFIG ID
exec python3 "$(dirname -- "$0")/server.py" "$@"

#!/usr/bin/env bash
# Installs Microsoft's SignalR client under obj/npm, for the chat page.
set -euo pipefail
cd "$(dirname "$0")"
[ ! -d obj/npm/node_modules/@microsoft/signalr ] || exit 0
command -v npm >/dev/null || { echo "The chat page needs npm: apt-get install npm" >&2; exit 1; }
mkdir -p obj/npm
npm install --prefix obj/npm --ignore-scripts --no-audit --no-fund --loglevel=error @microsoft/signalr@11.0.0

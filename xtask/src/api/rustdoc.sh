#!/usr/bin/env bash
# cargo calls this script in place of rustdoc, to document a crate or to run its examples. If the crate is one of
# $API_PACKAGES, the script writes its description as JSON into $API_FOLDER instead.
set -euo pipefail

[[ " $* " == *" --crate-name "* ]] || exec rustdoc "$@"
[[ " $API_PACKAGES " == *" $CARGO_PKG_NAME "* ]] || exit 0

kept=()
inputs=("$0")
while (($#)); do
    case $1 in
    --test) ;;
    -o | --out-dir) shift ;;
    *) kept+=("$1") ;;
    esac
    if [[ $1 == *=*.rlib ]]; then
        inputs+=("${1#*=}")
    fi
    shift
done

# For examples, the libraries include the crate's own. If none was built again, the description is still right.
stamp=$API_FOLDER/$CARGO_PKG_NAME.inputs
state=$(stat --format '%n %y' "${inputs[@]}")
if [[ -f $stamp && $(<"$stamp") == "$state" ]]; then
    exit 0
fi
rm -f "$stamp"

# Stable rustdoc writes JSON only with RUSTC_BOOTSTRAP. If cargo saw that variable, it would build dependencies again.
RUSTC_BOOTSTRAP=1 rustdoc "${kept[@]}" -Z unstable-options --output-format json --out-dir "$API_FOLDER" \
    --document-private-items --document-hidden-items --cap-lints allow
echo "$state" >"$stamp"

# shellcheck shell=bash
# Completion for kafkarium in bash. The program computes the candidates.
_kafkarium() {
    local candidate
    COMPREPLY=()
    while IFS= read -r candidate; do
        COMPREPLY+=("$candidate")
    done < <("${1/#\~/$HOME}" completions bash --line="${COMP_LINE:0:COMP_POINT}" 2>/dev/null </dev/null)
    if [[ ${COMPREPLY[0]-} == */ ]]; then
        compopt -o nospace 2>/dev/null
    fi
}
complete -F _kafkarium kafkarium

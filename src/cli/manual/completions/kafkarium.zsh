#compdef kafkarium
# Completion for kafkarium in zsh. The program computes the candidates.
_kafkarium() {
    local line="${words[1,CURRENT-1]} $QIPREFIX$PREFIX"
    local -a candidates folders
    candidates=(${(f)"$(${~words[1]} completions zsh --line="$line" 2>/dev/null </dev/null)"})
    folders=(${(M)candidates:#*/})
    candidates=(${candidates:#*/})
    _describe kafkarium candidates -- folders -S ''
}

# zsh runs this file as the function itself if it has found it in fpath.
if [[ $funcstack[1] == _kafkarium ]]; then
    _kafkarium "$@"
else
    compdef _kafkarium kafkarium
fi

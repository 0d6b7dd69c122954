# Completion for kafkarium in fish. The program computes the candidates.
function __kafkarium_candidates
    set -l program (commandline --current-process --tokenize --cut-at-cursor)[1]
    set -l line (commandline --current-process --cut-at-cursor | string collect)
    command --query $program
    and $program completions fish --line="$line" 2>/dev/null </dev/null
end
complete --command kafkarium --no-files --arguments '(__kafkarium_candidates)'

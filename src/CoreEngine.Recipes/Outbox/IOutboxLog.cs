using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Proposals;

namespace CoreEngine.Recipes.Outbox;

/// <summary>What a dispatcher needs from its group.</summary>
internal interface IOutboxLog
{
    EffectSource Source { get; }

    /// <summary>Proposes a command once. If it commits, this replica has applied it.</summary>
    Task<OutboxResult> ProposeAsync(ControlCommand command, CancellationToken cancellationToken);

    /// <summary>Commits the command and proves it. In a group without keys, it does neither and has no error.</summary>
    Task<(CommitProof? Proof, string? Error)> AttestAsync(
        ControlCommand.Attest command, CancellationToken cancellationToken);
}

internal sealed class GroupLog(ClusterId cluster, Group group) : IOutboxLog
{
    private volatile bool _hasKeys;

    public EffectSource Source { get; } = new(cluster, group.Number);

    public async Task<OutboxResult> ProposeAsync(ControlCommand command, CancellationToken cancellationToken) =>
        (await CommitAsync(command, cancellationToken).ConfigureAwait(false)).Result;

    public async Task<(CommitProof? Proof, string? Error)> AttestAsync(
        ControlCommand.Attest command, CancellationToken cancellationToken)
    {
        // Only a request for a proof reveals whether the group has keys. Without them it is refused at once.
        if (!_hasKeys)
        {
            ProofResult probe = await group.GetLogExcerptAsync(new(group.Number, 0, 0, 1), cancellationToken)
                .ConfigureAwait(false);
            if (probe.Refusal.Code == RefusalCode.NoKeys)
            {
                return default;
            }

            _hasKeys = true;
        }

        (OutboxResult result, LineCoordinate coordinate) =
            await CommitAsync(command, cancellationToken).ConfigureAwait(false);
        if (result.Status != CommandStatus.Applied)
        {
            return (null, result.Error);
        }

        ProofResult proven = await group.GetProofAsync(coordinate, cancellationToken).ConfigureAwait(false);
        return proven.IsGranted ? (proven.Proof, null) : (null, proven.Refusal.ToString());
    }

    private async Task<(OutboxResult Result, LineCoordinate Coordinate)> CommitAsync(
        ControlCommand command, CancellationToken cancellationToken)
    {
        byte[] reply = new byte[1];
        cancellationToken.ThrowIfCancellationRequested();
        var terms = new ProposalTerms(default, Level: Durability.QuorumDurable, IsReserved: true);
        Receipt receipt = await group.Runtime.Inbox
            .ProposeMemoryAsync(terms, command.ToBytes(), reply, cancellationToken).ConfigureAwait(false);
        OutboxResult result = receipt.Outcome switch
        {
            Outcome.Committed when reply[0] == (byte)CommandStatus.Applied => new(CommandStatus.Applied),
            Outcome.Committed when reply[0] == (byte)CommandStatus.Rejected => new(
                CommandStatus.Rejected,
                command switch
                {
                    ControlCommand.Unpark =>
                        "No parked effect has this ID. It may have been delivered, retried or discarded.",
                    ControlCommand.AcceptLoss => "No loss ends at this ID. Pass the LastId of OutboxStatus.Lost.",
                    _ => "Another leader has taken over.",
                }),
            Outcome.Committed => new(
                CommandStatus.Rejected,
                "The state machine ignored an outbox command. Pass every entry to EffectBacklog.TryApply first."),
            Outcome.Refused => new(CommandStatus.Refused, receipt.Refusal.ToString()),
            _ => new(CommandStatus.Unknown, "The command was not decided in time. It is safe to repeat."),
        };
        return (result, receipt.Coordinate);
    }
}

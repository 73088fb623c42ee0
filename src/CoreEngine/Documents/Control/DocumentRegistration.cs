using System;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Binds a document's name and ID to each other in the control group.</summary>
/// <remarks>
/// The control command itself only keeps IDs unique, and its rule cannot change while older replicas apply it. Names
/// are kept unique by a linearizable check, and by an idempotency key derived from the name, which lets only one of
/// several concurrent registrations through.
/// </remarks>
internal static class DocumentRegistration
{
    private static readonly TimeSpan KeyRetention = TimeSpan.FromSeconds(30);

    /// <summary>Retries until the document is registered, refused or cancelled.</summary>
    /// <returns>Why the document cannot be registered; null if it is.</returns>
    internal static async Task<string?> RegisterAsync(
        Group control, DocumentIdentity document, CancellationToken cancellationToken)
    {
        byte[] command = ControlCommand.Document(document.Id, Encoding.UTF8.GetBytes(document.Name));
        int generation = 0;

        // Registrations are permanent, so one that this replica has already applied needs no majority.
        bool isLocal = true;
        while (control.Fault is null)
        {
            QueryResult<(bool IsDecided, string? Error)> known = await control.QueryAsync(
                static (ControlMachine machine, DocumentIdentity wanted) => Check(machine.State, wanted),
                document,
                isLocal ? Read.Local : Read.Linearizable,
                cancellationToken).ConfigureAwait(false);
            if (known.Point.IsGranted && known.Value.IsDecided)
            {
                return known.Value.Error;
            }

            if (known.Point.IsGranted && isLocal)
            {
                isLocal = false;
                continue;
            }

            if (known.Point.IsGranted)
            {
                var key = IdempotencyKey.Of(Encoding.UTF8.GetBytes($"{generation}:{document.Name}"), KeyRetention);
                Receipt receipt = await control.ProposeAsync(command, key, Memory<byte>.Empty, cancellationToken)
                    .ConfigureAwait(false);
                if (receipt.Outcome == Outcome.Committed || receipt.Refusal.Code == RefusalCode.RepeatDiffers)
                {
                    // The key is spent. If its winner's ID was taken, all contenders move on to the same next key.
                    generation++;
                    continue;
                }
            }

            await Ambient.Delay(control.Runtime.EngineOptions.Heartbeat, cancellationToken).ConfigureAwait(false);
        }

        return $"the control group stopped: {control.Fault.Reason}";
    }

    private static (bool IsDecided, string? Error) Check(ControlState state, DocumentIdentity wanted)
    {
        ControlDocument? known = state.Find(wanted.Id) ?? state.Find(state.IdOf(wanted.Name));
        if (known is not null)
        {
            return (true, known.Id == wanted.Id && known.Name == wanted.Name
                ? null
                : $"the cluster already has {DocumentLabel.Of(known.Id, known.Name)}. Use the same name and "
                    + "DocumentOptions.Number on every replica, and a new name and number for a new document.");
        }

        return state.Documents < ControlState.DocumentsMax
            ? (false, null)
            : (true, $"the cluster has reached its limit of {ControlState.DocumentsMax} documents. Use "
                + "Engine.Documents, which has no such limit.");
    }
}

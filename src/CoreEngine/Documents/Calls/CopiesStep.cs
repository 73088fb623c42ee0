using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Documents;

/// <summary>How a call waits for the copies of a change.</summary>
internal enum CopyWait : byte
{
    /// <summary>The change has just been applied. The wait ends early if no majority is reachable.</summary>
    Fresh,

    /// <summary>The same for a change that may have been applied long ago.</summary>
    Late,

    /// <summary>The wait for such a change lasts until its timeout, because the caller expects a reconnection.
    /// </summary>
    Patient,
}

/// <summary>Turns the receipt of a change that this replica has stored into one that counts its copies.</summary>
internal readonly struct CopiesStep(DocumentReplication document, DocumentReceipt stored)
    : ICallStep<WaitResult, DocumentReceipt>
{
    public ValueTask<DocumentReceipt> FinishAsync(in WaitResult first)
    {
        bool isEnough = first.Refusal.Code == RefusalCode.None;
        if (!isEnough)
        {
            document.Log.Context.Monitor?.CountLocalOnly();
        }

        return new(stored with
        {
            Outcome = !isEnough ? Outcome.LocalOnly
                : stored.Certificate.Voters == 0 ? Outcome.Acknowledged
                : Outcome.Committed,
            Copies = int.Max(stored.Copies, first.Holders),
            Refusal = first.Refusal,
        });
    }

    /// <summary>Waits for the copies of what a token covers, without allocating.</summary>
    internal ValueTask<DocumentReceipt> StartAsync(
        in DocumentToken token, int copies, CopyWait kind, CancellationToken cancellationToken) =>
        PooledCall<CopiesStep, WaitResult, DocumentReceipt>.Start(
            document.Waits.CopiesAsync(token, copies, kind, cancellationToken), this);
}

using CoreEngine.Model;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Turns the engine's refusals into reasons to close a connection.</summary>
internal static class Outcomes
{
    internal static T? Granted<T>(Reading<T> read) => read.IsGranted ? read.Value : throw Failure(read.Refusal, null);

    internal static void Require(DocumentReceipt receipt)
    {
        if (receipt.Outcome == Outcome.LocalOnly)
        {
            string text = $"The update is stored, but has too few copies so far. Repeating it is harmless. {receipt}";
            throw new CloseException(CloseReason.Unavailable, text) { IsStored = true };
        }

        if (receipt.Outcome is not (Outcome.Acknowledged or Outcome.Committed))
        {
            throw Failure(receipt.Refusal, $"The write failed: {receipt}");
        }
    }

    private static CloseException Failure(Refusal refusal, string? outcome) => refusal.Code switch
    {
        RefusalCode.DocumentDeleted => new(CloseReason.RoomDeleted, "The room was deleted."),
        RefusalCode.Closing => new(CloseReason.Stopping, "The replica is stopping."),
        _ => new(CloseReason.Unavailable, outcome ?? refusal.ToString()),
    };
}

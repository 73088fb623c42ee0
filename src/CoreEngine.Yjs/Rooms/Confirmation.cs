using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Tells a client that has asked when its edits have their copies. Its later edits do not wait for that.
/// </summary>
internal sealed class Confirmation(Room room, SendQueue outbox) : IAsyncDisposable
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _ended = new();
    private Task _answer = Task.CompletedTask;
    private volatile bool _isPending;

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync().ConfigureAwait(false);
        await _answer.ConfigureAwait(false);
        _ended.Dispose();
    }

    /// <summary>Call once the client's earlier edits are on this replica's disk.</summary>
    internal void Request()
    {
        if (_isPending)
        {
            throw Messages.Malformed("the last request for a confirmation has no reply yet");
        }

        _isPending = true;
        _answer = AnswerAsync(_ended.Token);
    }

    private async Task AnswerAsync(CancellationToken ended)
    {
        try
        {
            // This covers the whole room, because a client does not resend what only this replica has.
            Document document = room.Store.Document;
            DocumentReceipt receipt =
                await document.CommitAsync(room.Store.NoChange, null, ended).ConfigureAwait(false);
            while (receipt.Outcome == Outcome.LocalOnly)
            {
                // A wait can fail at once, as when too many are queued.
                await Ambient.Delay(RetryPause, ended).ConfigureAwait(false);
                receipt = await document.WaitForCopiesAsync(receipt, null, ended).ConfigureAwait(false);
            }

            Outcomes.Require(receipt);
            _isPending = false;
            outbox.Add(Messages.Saved());
        }
        catch (CloseException closure)
        {
            outbox.Close(closure);
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            // The client has left.
        }
        catch (Exception error)
        {
            // The client must ask again, or it would wait for ever.
            room.Server.Telemetry.RoomFailed(error, room.Name);
            outbox.Close(new(CloseReason.RoomFailed, "The confirmation failed. The replica's log has the cause."));
        }
    }
}

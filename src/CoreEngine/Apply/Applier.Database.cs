using System;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Apply;

/// <content>The jobs of a state machine with its own storage, whose transaction may wait for the group's vote.
/// </content>
internal sealed partial class Applier
{
    /// <summary>No query can run until a job, a vote or a snapshot ends.</summary>
    internal bool BlocksQueries => Snapshots.HoldsApply || Volatile.Read(ref _state) == Running
        || (_isHeld && !(Gate!.AwaitsQuorum && _progress.Rise is null));

    /// <summary>Before the first job: the database commits only what the <see cref="Gate"/> allows.</summary>
    internal void HoldTransactions() => Store!.Held = new(EndJob, () => _queries!.Run());

    private void StartJob()
    {
        _state = Running;
        Gate?.Starting();
        shard.Calls.Begin(this, "Apply or a query", group);
        shard.RunStateMachine(this);
    }

    private async Task ExecuteAsync(PersistentStore store)
    {
        try
        {
            _queries?.Run(mayPostpone: true);
            ReadOnlyMemory<byte> records = _memory!.Copy.AsMemory(0, _copyLength);
            await store.ApplyAsync(records, Sessions, _progress, _memory).ConfigureAwait(false);
            Executed(records.Span);
        }
        catch (OperationCanceledException) when (store.Held is { IsAborted: true })
        {
            // The batch is not applied, and only a snapshot or a restart ends the pause.
            _copyLength = 0;
        }
        catch (Exception error)
        {
            // Application code: only this group stops.
            _error = error;
        }

        EndJob();
    }

    /// <returns>False if the transaction still waits.</returns>
    private bool TryResume(HeldTransaction held)
    {
        _isHeld = true;
        Ruling ruling = IsHalted ? Ruling.Abort : Gate!.Decide(held);
        if (!held.IsWaiting)
        {
            // The ruling has stopped the group, which has ended the transaction.
            return true;
        }

        // Only the batch's first transaction has the state of the applied index below it.
        if (ruling == Ruling.Wait && !BlocksQueries && HasReads && Queries.Take())
        {
            ruling = held.First == _first && !held.IsPledged ? Ruling.Yield : RefuseQueries();
        }

        if (ruling != Ruling.Wait)
        {
            held.Rule(ruling);
            _isHeld = false;
            StartJob();
        }

        return ruling != Ruling.Wait;
    }

    private Ruling RefuseQueries()
    {
        _queries!.Abandon(BusyRefusal(), sparesRunning: false);
        _queries.Items.Clear();
        return Ruling.Wait;
    }
}

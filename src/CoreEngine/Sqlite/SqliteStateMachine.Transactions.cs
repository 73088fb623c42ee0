using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Protocol.Releases;
using CoreEngine.Sqlite;
using CoreEngine.Typed;

namespace CoreEngine;

/// <content>The transaction of a batch or a migration.</content>
public abstract partial class SqliteStateMachine<TCommand, TReply>
{
    /// <summary>The rejections' digest before the current command.</summary>
    private ulong _history;

    private FailureLog Failures => field ??= new(LogWarning);

    (Fingerprint Rows, Fingerprint Statements, ulong History) IVotingMachine.TakeChanges() =>
        (Runner.TakeChanges(), Runner.TakeStatements(), Interlocked.Exchange(ref _history, RejectionDigest));

    private protected virtual string? NameOf(TCommand command) => null;

    /// <summary>Runs a batch's transaction, and rolls it back if that fails.</summary>
    private async ValueTask CommitAsync(PersistentBatch batch, CancellationToken cancellationToken)
    {
        try
        {
            ulong digest = RejectionDigest;
            HeldTransaction? held = Rules.Secret is null ? null : batch.Held;
            do
            {
                if (batch.Rise is { } rise)
                {
                    Migrate(rise, held);
                }
                else
                {
                    await ApplyBatchAsync(batch, held, cancellationToken).ConfigureAwait(false);
                }
            }
            while (held is not null && !await IsAcceptedAsync(held, digest).ConfigureAwait(false));

            SqliteErasure.MergeTextIndexes(Connection, batch);
            Runner.ExecutePrepared(
                """
                REPLACE INTO coreengine_progress VALUES ($1, $2);
                DELETE FROM coreengine_progress WHERE idx < $3;
                UPDATE coreengine_state SET digest = $4 WHERE digest <> $4;
                COMMIT
                """,
                (long)batch.LastIndex,
                batch.CreateRecord(),
                batch is { Commands.Count: 0, Rise: null, KeepFrom: 0 } ? Unused : (long)batch.KeepFrom,
                unchecked((long)RejectionDigest));
        }
        catch
        {
            // The rollback may undo a schema change.
            _isReset = false;
            throw;
        }
        finally
        {
            Runner.ExecutePrepared(SqlCommands.EndTransaction);
        }
    }

    /// <summary>Waits for the group's vote. Unless that accepts the transaction, it is rolled back.</summary>
    private async ValueTask<bool> IsAcceptedAsync(HeldTransaction held, ulong digest)
    {
        Ruling ruling = await held;
        if (ruling == Ruling.Commit)
        {
            return true;
        }

        RejectionDigest = digest;
        RollBack();
        for (; ruling == Ruling.Yield; ruling = await held)
        {
            Runner.Enter().Dispose();
            held.RunQueries();
            _ = Runner.Enter();
            PrepareConnection();
        }

        return ruling == Ruling.Abort ? throw new OperationCanceledException() : false;
    }

    private void RollBack()
    {
        Connection.RollBack();
        _isReset = false;
        PrepareConnection();
    }

    private void BeginAttempt(HeldTransaction? held)
    {
        held?.BeginAttempt();
        _ = ((IVotingMachine)this).TakeChanges();
    }

    /// <summary>A ROLLBACK constraint undoes the whole batch. It then starts again without that command.</summary>
    /// <remarks>Replicas differ in whether they try a batch without savepoints. So nothing is kept of an attempt in
    /// which a savepoint would have mattered, not even the rejection.</remarks>
    private async ValueTask ApplyBatchAsync(
        PersistentBatch batch, HeldTransaction? held, CancellationToken cancellationToken)
    {
        SqlScope scope = Rules.IsStrict ? SqlScope.Command : SqlScope.Lenient;
        (ulong digest, Dictionary<ulong, CommandRejectedException> rejections) = (RejectionDigest, []);
        Func<TCommand, CommandContext, TReply> apply = Apply;
        for (bool isLost = true; isLost;)
        {
            (isLost, RejectionDigest) = (false, digest);
            BeginAttempt(held);
            bool hasSavepoints = scope != SqlScope.Command || batch.Commands.Count == 1 || !Runner.MayOmitSavepoints;
            Runner.ExecutePrepared("BEGIN IMMEDIATE");
            try
            {
                await ApplyCommandsAsync(batch, (command, context) =>
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    held?.Names[context.Index % CommandOutcome.Window] = NameOf(command);
                    try
                    {
                        return held?.Failed.GetValueOrDefault(context.Index) is { } reason
                            ? throw new CommandRejectedException(reason)
                            : rejections.TryGetValue(context.Index, out CommandRejectedException? known) ? throw known
                            : new(Runner.Run(scope, context, command, apply, hasSavepoints));
                    }
                    catch (CommandRejectedException rejection) when (Runner.TakeRollback())
                    {
                        isLost = true;
                        _ = hasSavepoints && rejections.TryAdd(context.Index, rejection);
                        throw new OperationCanceledException();
                    }
                    catch (CommandFailedException failure)
                    {
                        held?.Thrown.Add(context.Index);
                        Failures.Add(context.Index, failure.InnerException!);
                        throw;
                    }
                }).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (isLost)
            {
                Connection.RollBack();
            }
        }
    }

    /// <summary>Leaves a transaction open, which is empty if the rise has failed.</summary>
    private void Migrate(VersionRise rise, HeldTransaction? held)
    {
        ulong index = rise.Context.Index;
        BeginAttempt(held);
        held?.Names[index % CommandOutcome.Window] = null;
        _isReset = false;
        rise.Failure = held?.Failed.GetValueOrDefault(index)
            ?? (held is not null && rise.Context.ApplicationVersion > ApplicationVersion
                ? "This release does not declare that version."
                : Migrations.TryRun(Runner, Record, rise, it => Raise(it), mayFail: Rules.Secret is not null));
        if (rise.Failure is not null)
        {
            held?.Thrown.Add(index);
            RollBack();
            Runner.ExecutePrepared("BEGIN IMMEDIATE");
        }

        ((IReleasedMachine)this).Outcomes?.Add(
            rise.Context, [(byte)(rise.Failure is null ? CommandStatus.Applied : CommandStatus.Rejected)], null);
    }
}

using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Demo.Bank;

/// <summary>The bank's workload: clients that transfer through each replica, an auditor, and a resolver.</summary>
internal sealed class BankClients(IReadOnlyList<BankConnection> replicas, BankRecord record)
{
    private const int ClientsPerReplica = 2;
    private const int AmountMax = 100;

    /// <summary>A client waits while this many outcomes are unresolved.</summary>
    private const int UnresolvedMax = 256;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentQueue<(string Id, int Process, Transfer Transfer)> _unknown = new();
    private readonly long[] _commits = new long[replicas.Count];
    private long _lastTransfer;
    private volatile bool _isDraining;

    /// <summary>The length to which values are padded, to make the log grow faster.</summary>
    internal int ValueBytes { get; set; }

    /// <summary>The transfers that a replica has coordinated and reported as committed.</summary>
    internal long CommitsThrough(uint replica) => Volatile.Read(ref _commits[replica - 1]);

    /// <summary>Creates the accounts in one transaction, unless they exist.</summary>
    /// <returns>False if the attempt must be repeated.</returns>
    internal async Task<bool> TryOpenAccountsAsync(CancellationToken stop)
    {
        string[] keys = [.. Enumerable.Range(0, Account.Count).Select(Account.KeyOf)];
        if (await replicas[0].CallAsync(stop, [BankServer.Read, .. keys])
            is not [BankServer.Ok, string handle, string first, ..])
        {
            return false;
        }

        IEnumerable<Account> accounts = keys.Where(_ => first.Length == 0)
            .Select(static key => new Account(key, Account.OpeningBalance, 0, []));
        return await TryWriteAsync(replicas[0], handle, accounts, stop) is not null
            && await replicas[0].CallAsync(stop, BankServer.Commit, handle) is [BankServer.Ok];
    }

    /// <summary>Runs until <see cref="Drain"/> was called and every outcome is known, or until a client fails.
    /// </summary>
    internal async Task RunAsync(CancellationToken stop)
    {
        List<Task> running =
        [
            .. replicas.SelectMany(static replica => Enumerable.Repeat(replica, ClientsPerReplica))
                .Select(replica => TransferAsync(replica, stop)),
            AuditAsync(stop),
        ];
        running.Add(ResolveAsync(Task.WhenAll(running), stop));
        await foreach (Task ended in Task.WhenEach(running))
        {
            await ended;
        }
    }

    /// <summary>Starts no more transactions.</summary>
    internal void Drain() => _isDraining = true;

    /// <returns>All accounts at one snapshot, or null if the read failed.</returns>
    internal async Task<Account[]?> TryAuditAsync(BankConnection replica, CancellationToken stop)
    {
        if (await replica.CallAsync(stop, BankServer.Audit) is not [BankServer.Ok, .. string[] fields])
        {
            return null;
        }

        Account[] accounts = [.. fields.Chunk(2).Select(static pair => Account.Parse(pair[0], pair[1]))];
        record.Audit(accounts);
        return accounts;
    }

    /// <summary>Half of the transfers are between neighbours, which mostly share a group. Half also read a third
    /// account, which would allow write skew under snapshot isolation.</summary>
    private static string[] ChooseAccounts()
    {
        int[] indexes = [.. Enumerable.Range(0, Account.Count)];
        Random.Shared.Shuffle(indexes);
        if (Random.Shared.Next(2) == 0)
        {
            indexes = [indexes[0], indexes[0] ^ 1, indexes[0] ^ 2];
        }

        return [.. indexes.Take(2 + Random.Shared.Next(2)).Select(Account.KeyOf)];
    }

    private async Task TransferAsync(BankConnection replica, CancellationToken stop)
    {
        while (!_isDraining)
        {
            string[] keys = ChooseAccounts();
            if (_unknown.Count >= UnresolvedMax
                || await replica.CallAsync(stop, [BankServer.Read, .. keys])
                    is not [BankServer.Ok, string handle, .. string[] values])
            {
                await Task.Delay(Pause, stop);
                continue;
            }

            Account[] read = [.. keys.Zip(values, Account.Parse)];
            long amount = long.Min(read[0].Balance, Random.Shared.Next(1, AmountMax + 1));
            var transfer = new Transfer(Interlocked.Increment(ref _lastTransfer), amount, read);
            if (await TryWriteAsync(replica, handle, transfer.Written, stop) is not { } id)
            {
                continue;
            }

            int process = record.Begin(transfer);
            string status = (await replica.CallAsync(stop, BankServer.Commit, handle))[0];
            if (status == BankServer.Unknown)
            {
                record.MarkUnknown();
                _unknown.Enqueue((id, process, transfer));
                continue;
            }

            record.End(process, transfer, status == BankServer.Ok, wasUnknown: false);
            _ = Interlocked.Add(ref _commits[replica.Process.Replica - 1], status == BankServer.Ok ? 1 : 0);
        }
    }

    /// <returns>The transaction's ID, or null if the replica has died.</returns>
    private async Task<string?> TryWriteAsync(
        BankConnection replica, string handle, IEnumerable<Account> accounts, CancellationToken stop)
    {
        IEnumerable<string> writes =
            accounts.SelectMany(account => new[] { account.Key, account.Format().PadRight(ValueBytes) });
        return await replica.CallAsync(stop, [BankServer.Write, handle, .. writes]) is [BankServer.Ok, string id]
            ? id
            : null;
    }

    private async Task AuditAsync(CancellationToken stop)
    {
        for (int turn = 0; !_isDraining; turn++)
        {
            _ = await TryAuditAsync(replicas[turn % replicas.Count], stop);
            await Task.Delay(Pause, stop);
        }
    }

    /// <summary>Asks a random replica, which is rarely the coordinator, for each unknown outcome.</summary>
    private async Task ResolveAsync(Task clients, CancellationToken stop)
    {
        while (!clients.IsCompleted || !_unknown.IsEmpty)
        {
            await Task.Delay(Pause, stop);
            await Task.WhenAll(Enumerable.Range(0, _unknown.Count).Select(_ => ResolveNextAsync()));
        }

        async Task ResolveNextAsync()
        {
            _ = _unknown.TryDequeue(out (string Id, int Process, Transfer Transfer) next);
            BankConnection replica = replicas[Random.Shared.Next(replicas.Count)];
            string status = (await replica.CallAsync(stop, BankServer.Resolve, next.Id))[0];
            if (status == BankServer.Unknown)
            {
                _unknown.Enqueue(next);
            }
            else
            {
                record.End(next.Process, next.Transfer, status == BankServer.Ok, wasUnknown: true);
            }
        }
    }
}

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>Real engines with a <see cref="Mailer"/> each. Calls are retried through elections.</summary>
internal sealed class OutboxCluster(InMemoryCluster engines) : IAsyncDisposable
{
    internal static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    internal static readonly OutboxOptions Fast = new()
    {
        MaxAttempts = 3,
        RetryDelay = TimeSpan.FromMilliseconds(1),
        MaxRetryDelay = TimeSpan.FromMilliseconds(20),
        ParkedRetryInterval = TimeSpan.FromHours(1),
    };

    internal InMemoryCluster Engines => engines;

    internal Dictionary<uint, IGroup<Mailer>> Groups { get; } = [];

    internal Dictionary<uint, OutboxDispatcher> Dispatchers { get; } = [];

    internal ClusterId Id => engines[1].Cluster;

    internal static async Task<OutboxCluster> StartAsync(
        int replicas = 1, OutboxLimits? limits = null, Func<uint, GroupOptions>? options = null)
    {
        var cluster = new OutboxCluster(await InMemoryCluster.StartAsync(replicas));
        for (uint id = 1; id <= replicas; id++)
        {
            await cluster.OpenAsync(id, limits, options?.Invoke(id));
        }

        return cluster;
    }

    internal async Task OpenAsync(uint id, OutboxLimits? limits = null, GroupOptions? options = null) => Groups[id] =
        (await engines[id].OpenGroupAsync("mail", new Mailer(limits), options ?? GroupOptions.Raft())).As<Mailer>();

    internal void Dispatch(IEffectSink sink, OutboxOptions? options = null)
    {
        foreach ((uint id, IGroup<Mailer> group) in Groups)
        {
            Dispatchers[id] = new OutboxDispatcher(engines[id], group.Group, sink, options ?? Fast);
        }
    }

    internal async Task<CommandResult<int>> TrySendAsync(Mail mail, uint replica = 1)
    {
        var key = IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromHours(1));
        CommandResult<int> result = default;
        await UntilAsync(async () => (result = await Groups[replica].ProposeAsync(mail, key)).Status
            is CommandStatus.Applied or CommandStatus.Rejected);
        return result;
    }

    /// <summary>Sends texts such as "a1", whose first letter is the key.</summary>
    internal async Task SendAsync(params IEnumerable<string> texts)
    {
        foreach (string text in texts)
        {
            Assert.Equal(CommandStatus.Applied, (await TrySendAsync(new(text[..1], text))).Status);
        }
    }

    internal async Task<OutboxStatus> UntilStatusAsync(Func<OutboxStatus, bool> condition, uint replica = 1)
    {
        OutboxStatus? status = null;
        await UntilAsync(async () =>
            (status = (await Dispatchers[replica].GetStatusAsync()).ValueOrDefault()) is not null && condition(status));
        return status!;
    }

    internal Task<OutboxStatus> DrainAsync(uint replica = 1) =>
        UntilStatusAsync(status => status.PendingEffects == 0, replica);

    internal async Task<IReadOnlyList<ParkedEffect>> ParkedAsync(int count)
    {
        IReadOnlyList<ParkedEffect>? parked = null;
        await UntilAsync(async () =>
            (parked = (await Dispatchers[1].ListParkedAsync()).ValueOrDefault())?.Count == count);
        return parked!;
    }

    internal async Task<uint> LeaderAsync()
    {
        uint leader = 0;
        await UntilAsync(() =>
            (leader = Groups.Keys.FirstOrDefault(id => Groups[id].Group.Status.Role == "Leader")) > 0);
        return leader;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Dispatchers.Values.Select(dispatcher => dispatcher.DisposeAsync().AsTask()));
        await engines.DisposeAsync();
    }
}

internal sealed class DelegateSink(Func<EffectBatch, CancellationToken, ValueTask<DeliveryResult>> deliver)
    : IEffectSink
{
    internal DelegateSink(Func<CertifiedEffect, DeliveryResult> deliver)
        : this((batch, _) => new(deliver(batch[0])))
    {
    }

    public int MaxBatchSize { get; init; } = 1;

    public int MaxConcurrency { get; init; } = 16;

    public bool UsesProofs { get; init; } = true;

    public ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken) =>
        deliver(batch, cancellationToken);
}

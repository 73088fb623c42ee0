using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Recipes.Outbox;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>Changes a row, then emits text that no other replica could compute, and may fail afterwards.</summary>
[Replicated]
internal sealed partial class Biller(
    OutboxLimits? limits = null, [NotStored] int version = 0, [NotStored] Action<string>? hook = null)
    : ReplicatedOutbox(limits)
{
    private readonly Table<string, int> _bills = [];

    protected override int ApplicationVersion => version;

    [Command]
    public string Bill(string customer, int effects = 1, bool fails = false)
    {
        _bills[customer] = Count(customer) + 1;
        string text = $"{Guid.NewGuid()}";
        foreach (int _ in Enumerable.Range(0, effects))
        {
            Emit(customer, text);
        }

        hook?.Invoke(customer);
        return fails ? throw new InvalidOperationException("No credit.") : text;
    }

    [Query]
    public int Count(string customer) => _bills.TryGetValue(customer, out int count) ? count : 0;

    internal void EmitNow(string key) => Emit(key, "");

    protected override void OnVersionRaised(int previousVersion, CommandContext context) =>
        Emit("version", $"{context.ApplicationVersion}");
}

[Replicated(Deterministic = true)]
internal sealed partial class FormerNotifier : ReplicatedOutbox
{
    private int _sent;

    [Command]
    public int Notify(string key)
    {
        Emit(key, $"{_sent + 1}");
        return ++_sent;
    }
}

[Replicated]
internal sealed partial class Notifier([NotStored] int version = 0) : ReplicatedOutbox
{
    private int _sent;

    protected override int ApplicationVersion => version;

    [Command]
    public int Notify(string key)
    {
        Emit(key, $"{++_sent}");
        return _sent;
    }

    protected override void OnVersionRaised(int previousVersion, CommandContext context) =>
        Emit("version", $"{context.ApplicationVersion}");
}

[Replicated(Deterministic = true)]
internal sealed partial class HashingReminder : ReplicatedOutbox
{
    private readonly Dictionary<string, int> _sent = [];

    protected override ulong ApplicationHash => (ulong)_sent.Count;

    [Command]
    public int Remind(string key)
    {
        Emit(key, key);
        return _sent[key] = _sent.GetValueOrDefault(key) + 1;
    }

    [Query]
    public int Count() => _sent.Count;
}

[Replicated]
internal sealed partial class Reminder : ReplicatedOutbox
{
    private readonly Table<string, int> _sent = [];

    [Command]
    public int Remind(string key)
    {
        Emit(key, key);
        return _sent[key] = _sent.GetValueOrDefault(key) + 1;
    }

    [Query]
    public int Count() => _sent.Count;
}

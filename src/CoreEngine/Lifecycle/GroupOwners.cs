using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Lifecycle;

/// <summary>The components that have registered with an engine. Thread-safe.</summary>
internal sealed class GroupOwners
{
    private readonly ConcurrentDictionary<string, IGroupOwner> _owners = new();

    internal IGroupOwner[] All => [.. _owners.Values.OrderBy(static owner => owner.Name, StringComparer.Ordinal)];

    internal IGroupOwner? Of(string group) => _owners.Values.FirstOrDefault(owner => owner.Owns(group));

    internal IDisposable Add(IGroupOwner owner) => _owners.TryAdd(owner.Name, owner)
        ? new Registration(_owners, new(owner.Name, owner))
        : throw new ArgumentException($"A component named '{owner.Name}' is already registered.", nameof(owner));

    private sealed class Registration(
        ConcurrentDictionary<string, IGroupOwner> owners, KeyValuePair<string, IGroupOwner> entry) : IDisposable
    {
        public void Dispose() => owners.TryRemove(entry);
    }
}

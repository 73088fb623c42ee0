namespace CoreEngine;

/// <summary>A component that creates and places groups of its own, such as a sharded store. The engine leaves those
/// groups to it in operations on the whole cluster. See <see cref="Engine.Register"/>.</summary>
public interface IGroupOwner
{
    /// <summary>The component's permanent name, equal on all replicas.</summary>
    string Name { get; }

    /// <summary>Whether a group of this name belongs to the component.</summary>
    bool Owns(string group);
}

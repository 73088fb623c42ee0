namespace CoreEngine;

/// <summary>A group whose state machine's type is known. <see cref="TypedGroup"/> adds proposals and queries.</summary>
/// <remarks>Get one from dependency injection or <see cref="TypedGroup.As"/>. It is thread-safe.</remarks>
public interface IGroup<out TMachine>
{
    /// <summary>The underlying group, for status, leadership, sessions and membership.</summary>
    Group Group { get; }

    /// <summary>This replica's state machine. Commands run on it concurrently, so read its state in a query.</summary>
    TMachine Machine { get; }
}

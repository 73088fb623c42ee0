namespace CoreEngine;

/// <summary>A group in an engine's data directory.</summary>
/// <param name="Id">The group ID.</param>
/// <param name="Name">The group's name.</param>
/// <param name="IsOpen">Whether the group is in <see cref="Engine.Groups"/>.</param>
public sealed record StoredGroup(uint Id, string Name, bool IsOpen);

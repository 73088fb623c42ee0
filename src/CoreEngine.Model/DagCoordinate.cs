using System.Globalization;

namespace CoreEngine.Model;

/// <summary>Identifies an event in a document.</summary>
/// <remarks>Events are ordered only by causality. Concurrent events have no order.</remarks>
/// <param name="Document">The document ID.</param>
/// <param name="Dot">The event.</param>
public readonly record struct DagCoordinate(uint Document, Dot Dot)
{
    /// <summary>Document and event, such as <c>d7/a3:17</c>.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"d{Document}/{Dot}");
}

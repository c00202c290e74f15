// What dialogs and drawers need to know of each other, and of the keyboard's focus.
import { useEffect, useRef } from 'react';

/** Drawers count too. A key belongs to the topmost one, and not to what lies below it. */
export const openDialogs = () => document.querySelectorAll('[role=dialog]').length;

/**
 * A browser drops the focus to the top of the page when the focused element is removed. Returns a function that notes
 * the focused element. When the component unmounts, a dropped focus goes there, or to its nearest ancestor that is left.
 */
export function useFocusRescue() {
  const places = useRef<HTMLElement[]>([]);
  useEffect(
    () => () => {
      if (!places.current.length || document.activeElement !== document.body) return;
      const place = places.current.find(one => one.isConnected) ?? document.getElementById('main')!;
      if (place.tabIndex < 0) place.tabIndex = -1;
      place.focus({ preventScroll: true });
    },
    [],
  );
  return (focused: Element | null) => {
    places.current = [];
    for (let at = focused; at?.closest('main, [role=dialog]'); at = at.parentElement)
      places.current.push(at as HTMLElement);
  };
}

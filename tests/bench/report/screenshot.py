#!/usr/bin/env python3
"""screenshot.py: a picture of a page of `thole report`, as the README shows one."""
import argparse

from browser import Browser


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("page")
    parser.add_argument("picture")
    parser.add_argument("--until", default="#by-percentile", metavar="SELECTOR",
                        help="the last element in the picture; `footer` for the whole page")
    parser.add_argument("--load", type=int, help="the number of the load that the charts show")
    parser.add_argument("--width", type=int, default=1280)
    parser.add_argument("--scale", type=float, default=1.5)
    arguments = parser.parse_args()
    browser = Browser()
    try:
        browser.open(arguments.page, arguments.width, arguments.scale)
        if arguments.load:
            browser.choose_load(arguments.load)
        if browser.errors():
            raise SystemExit(f"the page has errors: {browser.errors()}")
        with open(arguments.picture, "wb") as file:
            file.write(browser.screenshot(arguments.until))
    finally:
        browser.close()


if __name__ == "__main__":
    main()
